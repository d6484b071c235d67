//! The ranges of pods and Services as flags: their sizes, their defaults, and how they must fit together.

use anyhow::{Context, Result, ensure};
use balsa_network::dual_stack::{OfFamily, PerFamily};
use ipnet::IpNet;

use crate::cluster::machines::ClusterSettings;

pub type Ranges = PerFamily<IpNet>;

const IPV6_PODS: &str = "fd00:10:244::/56";
const IPV6_SERVICES: &str = "fd00:10:96::/112";

/// Each node takes a /64.
pub fn parse_pods(text: &str) -> Result<Ranges, String> {
    parse(text, [32, 64])
}

pub fn parse_services(text: &str) -> Result<Ranges, String> {
    parse(text, [48, 120])
}

fn parse(text: &str, ipv6_prefixes: [u8; 2]) -> Result<Ranges, String> {
    let ranges: Ranges = text.parse()?;
    for range in ranges.iter() {
        let [shortest, longest] = if range.is_v6() { ipv6_prefixes } else { [8, 24] };
        if !(shortest..=longest).contains(&range.prefix_len()) {
            return Err(format!("give an {} network between /{shortest} and /{longest}", range.family()));
        }
    }
    Ok(ranges.map(|range| range.trunc()))
}

/// Sets the ranges of a new cluster. A flag that is left out gets the families of the other one.
pub fn choose(cluster: &mut ClusterSettings, pods: Option<Ranges>, services: Option<Ranges>) {
    let Some(given) = pods.or(services) else { return };
    let default = |ipv4: Ranges, ipv6: &str| {
        given
            .map(|range| if range.is_v6() { ipv6.parse().expect("a constant network") } else { ipv4.primary })
    };
    cluster.pod_range = pods.unwrap_or(default(cluster.pod_range, IPV6_PODS));
    cluster.service_range = services.unwrap_or(default(cluster.service_range, IPV6_SERVICES));
}

pub fn check(cluster: &ClusterSettings) -> Result<()> {
    for services in cluster.service_range.iter() {
        let pods = cluster.pod_range.like(services).with_context(|| {
            format!(
                "no pod could serve --service-cidr {services}: add an {} network to --cluster-cidr",
                services.family()
            )
        })?;
        ensure!(
            !pods.contains(&services) && !services.contains(&pods),
            "--cluster-cidr {pods} and --service-cidr {services} overlap: give separate networks"
        );
    }
    Ok(())
}
