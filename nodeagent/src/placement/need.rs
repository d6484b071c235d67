//! A container's need of exclusive resources, the seat that meets it, and the seats that are taken.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::Container;
use serde::{Deserialize, Serialize};

use super::{CpuSet, NodeMask};
use crate::pod::facts;

/// Bytes or pieces, by the name of a resource.
pub type Amounts = BTreeMap<String, u64>;

#[derive(Debug, Default)]
pub struct Need {
    pub container: String,
    /// It is an init container that ends before the next one starts.
    pub is_passing: bool,
    pub cpus: usize,
    pub memory: Amounts,
    pub devices: Amounts,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Seat {
    pub container: String,
    pub is_passing: bool,
    pub cpus: CpuSet,
    pub memory: Amounts,
    pub memory_nodes: NodeMask,
    /// Ids by resource.
    pub devices: BTreeMap<String, Vec<String>>,
}

/// Each pod's seats are in the order in which its containers start.
#[derive(Clone, Copy)]
pub struct Taken<'a> {
    pub others: &'a [Vec<Seat>],
    /// The earlier containers of the pod that is being placed.
    pub own: &'a [Seat],
}

impl Need {
    /// The container's limits that are above zero.
    pub fn limits(container: &Container, is_wanted: impl Fn(&str) -> bool) -> Amounts {
        let resources = container.resources.as_ref();
        let names = resources.into_iter().flat_map(|it| &it.limits).flat_map(BTreeMap::keys);
        let amount =
            |name: &str| u64::try_from(facts::limit(resources, name)?.value()).ok().filter(|it| *it > 0);
        names.filter(|name| is_wanted(name)).filter_map(|name| Some((name.clone(), amount(name)?))).collect()
    }

    pub fn is_empty(&self) -> bool {
        self.cpus == 0 && self.memory.is_empty() && self.devices.is_empty()
    }

    /// The most that the containers need at one time.
    pub fn of_pod(needs: &[Need]) -> Self {
        let peaks = |of: fn(&Need) -> &Amounts| {
            let most = |name| peak(needs.iter().map(|need| (need.is_passing, amount(of(need), name))));
            needs.iter().flat_map(|need| of(need).keys()).map(|name| (name.clone(), most(name))).collect()
        };
        Self {
            cpus: peak(needs.iter().map(|need| (need.is_passing, need.cpus as u64))) as usize,
            memory: peaks(|need| &need.memory),
            devices: peaks(|need| &need.devices),
            ..Self::default()
        }
    }
}

impl Seat {
    pub fn own_cpus(&self) -> Option<&CpuSet> {
        Some(&self.cpus).filter(|cpus| !cpus.0.is_empty())
    }
}

impl<'a> Taken<'a> {
    /// The CPUs or devices that the next container cannot have.
    pub fn busy<I: Iterator<Item: Ord>>(self, of: impl Fn(&'a Seat) -> I) -> BTreeSet<I::Item> {
        self.others
            .iter()
            .flatten()
            .chain(self.own.iter().filter(|seat| !seat.is_passing))
            .flat_map(of)
            .collect()
    }

    /// The CPUs or devices that the pod's init containers leave to the next container.
    pub fn reusable<I: Iterator<Item: Ord>>(self, of: impl Fn(&'a Seat) -> I) -> BTreeSet<I::Item> {
        let busy = self.busy(&of);
        self.own.iter().flat_map(&of).filter(|item| !busy.contains(item)).collect()
    }
}

pub fn amount(amounts: &Amounts, name: &str) -> u64 {
    amounts.get(name).copied().unwrap_or_default()
}

/// Takes each container's `is_passing` and amount, in the order of their starts.
pub fn peak(containers: impl Iterator<Item = (bool, u64)>) -> u64 {
    let (mut lasting, mut most) = (0_u64, 0);
    for (is_passing, amount) in containers {
        let now = lasting.saturating_add(amount);
        most = most.max(now);
        if !is_passing {
            lasting = now;
        }
    }
    most
}
