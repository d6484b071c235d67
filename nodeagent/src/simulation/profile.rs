//! The file that sets the nodes' sizes and zones, and the delays and failures of nodes and pods.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::num::NonZeroU16;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_base::flags::duration;
use balsa_machinery::Quantity;
use ipnet::Ipv4Net;
use k8s_openapi::api::core::v1::Taint;
use serde::Deserialize;

const CAPACITY: [(&str, &str); 4] =
    [("cpu", "32"), ("memory", "128Gi"), ("ephemeral-storage", "500Gi"), ("pods", "110")];
const LONGEST: Duration = Duration::from_hours(365 * 24);
const PODS_MAX: i64 = 4096;

#[derive(Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub struct Profile {
    pools: Vec<Pool>,
    zones: Vec<String>,
    #[serde(alias = "podCIDR")]
    pod_cidr: String,
    pub(super) start_delay: Delay,
    pub(super) stop_delay: Delay,
    /// Of a container that completes or fails.
    pub(super) run_time: Delay,
    pub(super) container_failures: Share,
    /// Of a container's requests.
    pub(super) usage: Share,
    /// The mean time between the outages of one node.
    pub(super) node_fails_every: Option<Delay>,
    pub(super) node_outage: Delay,
}

#[derive(Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Pool {
    name: String,
    weight: NonZeroU16,
    capacity: BTreeMap<String, String>,
    pub labels: BTreeMap<String, String>,
    pub taints: Vec<Taint>,
}

/// `2s`, or a range such as `1s-5s`.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(try_from = "String")]
pub struct Delay(Duration, Duration);

#[derive(Clone, Copy, Deserialize)]
#[serde(try_from = "String")]
pub struct Share(pub f64);

pub struct Place<'a> {
    pub name: String,
    pub pool: &'a Pool,
    pub zone: Option<&'a String>,
    /// For its pods.
    pub addresses: Range<u32>,
}

impl Default for Profile {
    fn default() -> Self {
        let seconds = |count| Delay(Duration::from_secs(count), Duration::from_secs(count));
        Self {
            pools: vec![Pool::default()],
            zones: ["zone-a", "zone-b", "zone-c"].map(str::to_owned).into(),
            pod_cidr: "100.64.0.0/10".to_owned(),
            start_delay: seconds(1),
            stop_delay: seconds(1),
            run_time: seconds(5),
            container_failures: Share(0.0),
            usage: Share(0.5),
            node_fails_every: None,
            node_outage: seconds(120),
        }
    }
}

impl Default for Pool {
    fn default() -> Self {
        Self {
            name: "sim".to_owned(),
            weight: NonZeroU16::MIN,
            capacity: BTreeMap::new(),
            labels: BTreeMap::new(),
            taints: Vec::new(),
        }
    }
}

impl Profile {
    pub async fn read(file: Option<&Path>) -> Result<Self> {
        let Some(file) = file else { return Ok(Self::default()) };
        let parsed = async {
            anyhow::Ok(balsa_base::yaml::from_str::<Option<Self>>(&tokio::fs::read_to_string(file).await?)?)
        };
        Ok(parsed.await.with_context(|| format!("read {}", file.display()))?.unwrap_or_default())
    }

    pub(super) fn check(&self, count: u32) -> Result<()> {
        ensure!(!self.pools.is_empty(), "`pools` is empty: give one, or leave the field out");
        ensure!(self.container_failures.0 <= 1.0, "`containerFailures` can be 100% at most");
        ensure!(
            self.node_fails_every.is_none_or(|every| every.0.as_secs() > 0),
            "`nodeFailsEvery` must be at least 1s"
        );
        for (resource, amount) in self.pools.iter().flat_map(|pool| &pool.capacity) {
            let amount = Quantity::parse(amount).ok().with_context(|| {
                format!("the capacity {amount:?} of {resource} is no quantity, such as 8 or 16Gi")
            })?;
            ensure!(
                resource != "pods" || (1..=PODS_MAX).contains(&amount.value()),
                "a node takes 1 to {PODS_MAX} pods"
            );
        }
        let range: Ipv4Net = self
            .pod_cidr
            .parse()
            .ok()
            .filter(|range: &Ipv4Net| range.broadcast() != Ipv4Addr::BROADCAST)
            .context("`podCidr` must be an IPv4 range, such as 100.64.0.0/10")?;
        let most = (range.hostmask().to_bits() + 1) / self.addresses_per_node();
        ensure!(
            count <= most,
            "{range} has addresses for the pods of {most} nodes: set a larger `podCidr` in the profile"
        );
        Ok(())
    }

    /// Pools take turns by their weights, and the nodes of each pool go round the zones.
    pub(super) fn node(&self, index: u32) -> Place<'_> {
        let mut turns = self
            .pools
            .iter()
            .flat_map(|pool| (0..u32::from(pool.weight.get())).map(move |turn| (pool, turn)));
        let all = turns.clone().count() as u32;
        let (pool, turn) = turns.nth((index % all) as usize).expect("it is below their number");
        let zone = self
            .zones
            .get((index / all * u32::from(pool.weight.get()) + turn) as usize % self.zones.len().max(1));
        let first = self.pod_cidr.parse::<Ipv4Net>().expect("it was checked").network().to_bits()
            + index * self.addresses_per_node();
        Place {
            name: format!("{}-{index}", pool.name),
            pool,
            zone,
            addresses: first + 1..first + self.addresses_per_node(),
        }
    }

    fn addresses_per_node(&self) -> u32 {
        let pods = self
            .pools
            .iter()
            .flat_map(|pool| Quantity::parse(pool.capacity()["pods"]))
            .map(|pods| pods.value() as u32);
        (pods.max().unwrap_or_default() + 1).next_power_of_two()
    }
}

impl Pool {
    pub fn capacity(&self) -> BTreeMap<&str, &str> {
        CAPACITY
            .into_iter()
            .chain(self.capacity.iter().map(|(name, amount)| (name.as_str(), amount.as_str())))
            .collect()
    }
}

impl Delay {
    pub fn draw(self) -> Duration {
        rand::random_range(self.0..=self.1)
    }
}

impl TryFrom<String> for Delay {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let (least, most) = text.split_once('-').or(text.split_once("..")).unwrap_or((&text, &text));
        match [least, most].map(|part| duration::parse(&part.replace(' ', ""))) {
            [Ok(least), Ok(most)] if least <= most && most <= LONGEST => Ok(Self(least, most)),
            _ => Err(format!("{text:?} is neither a duration such as 2s nor a range such as 1s-5s")),
        }
    }
}

impl TryFrom<String> for Share {
    type Error = String;

    /// A container can use more than it requests.
    fn try_from(text: String) -> Result<Self, String> {
        let percent = text
            .trim()
            .strip_suffix('%')
            .and_then(|number| number.trim().parse::<f64>().ok())
            .filter(|percent| (0.0..=1e5).contains(percent));
        percent
            .map(|percent| Self(percent / 100.0))
            .ok_or_else(|| format!("{text:?} is not a percentage such as 5%"))
    }
}
