//! The topology manager: each resource names the sets of NUMA nodes that can serve a need, and the policy picks one.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::Machine;
use super::settings::{Settings, TopologyPolicy};

/// A set of NUMA nodes. It leaves out numbers above 63.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NodeMask(u64);

pub struct Hints {
    /// The sets that have enough of the resource free.
    pub fitting: BTreeSet<NodeMask>,
    /// The number of nodes that the need would take on an empty machine.
    least: Option<u32>,
}

impl NodeMask {
    pub fn has(self, node: u16) -> bool {
        self.0.checked_shr(node.into()).is_some_and(|bits| bits & 1 == 1)
    }

    pub fn ids(self) -> impl Iterator<Item = u16> {
        (0..64).filter(move |id| self.has(*id))
    }

    pub fn width(self) -> u32 {
        self.0.count_ones()
    }

    pub fn meets(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }

    pub fn covers(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// All but the empty one.
    fn subsets(self) -> impl Iterator<Item = Self> {
        let all = std::iter::successors(Some(self.0), move |bits| Some(bits.checked_sub(1)? & self.0));
        all.filter(|bits| *bits != 0).map(Self)
    }
}

impl FromIterator<u16> for NodeMask {
    fn from_iter<I: IntoIterator<Item = u16>>(ids: I) -> Self {
        Self(ids.into_iter().filter_map(|id| 1_u64.checked_shl(id.into())).fold(0, |all, bit| all | bit))
    }
}

impl Hints {
    pub fn new(
        all: NodeMask,
        fits_when_empty: impl Fn(NodeMask) -> bool,
        fits_now: impl Fn(NodeMask) -> bool,
    ) -> Self {
        Self {
            fitting: all.subsets().filter(|mask| fits_now(*mask)).collect(),
            least: all.subsets().filter(|mask| fits_when_empty(*mask)).map(NodeMask::width).min(),
        }
    }

    fn prefers(&self, mask: NodeMask) -> bool {
        Some(mask.width()) == self.least && self.fitting.contains(&mask)
    }
}

/// `None`: the policy refuses the pod.
pub fn merge(all: &[Hints], machine: &Machine, settings: &Settings) -> Option<NodeMask> {
    let rank =
        |mask: &NodeMask| (settings.topology_options.prefers_closest.then(|| machine.distance(*mask)), *mask);
    let is_preferred = |mask: &NodeMask| all.iter().all(|hints| hints.prefers(*mask));
    let preferred = machine.all_nodes().subsets().filter(is_preferred).min_by_key(rank);
    match settings.topology_policy {
        TopologyPolicy::SingleNumaNode => preferred.filter(|mask| mask.width() == 1),
        TopologyPolicy::Restricted => preferred,
        TopologyPolicy::BestEffort | TopologyPolicy::None => preferred.or_else(|| {
            // The best overlap is as wide as the most scattered resource needs, or else a little narrower.
            let narrowest =
                all.iter().filter_map(|hints| hints.fitting.iter().map(|mask| mask.width()).min());
            let aim = narrowest.max().unwrap_or_default();
            let overlaps = overlaps(all, machine.all_nodes()).into_iter();
            let best =
                overlaps.min_by_key(|mask| (mask.width() > aim, mask.width().abs_diff(aim), rank(mask)));
            best.or(Some(machine.all_nodes()))
        }),
    }
}

/// The intersections of one fitting set of each resource.
fn overlaps(all: &[Hints], nodes: NodeMask) -> BTreeSet<NodeMask> {
    let mut found = BTreeSet::from([nodes]);
    for hints in all.iter().filter(|hints| !hints.fitting.is_empty()) {
        for old in std::mem::take(&mut found) {
            found.extend(
                hints.fitting.iter().filter(|mask| mask.meets(old)).map(|mask| NodeMask(mask.0 & old.0)),
            );
        }
    }
    found
}
