//! The Static memory policy: it binds a container to NUMA nodes that have room for its memory and huge pages.
//!
//! Invariant: two containers have the same nodes or none in common. The kernel spreads pages over a container's nodes
//! as it likes, so room can be counted only for such a group as a whole.

use std::collections::BTreeMap;

use balsa_machinery::Quantity;

use super::need::{amount, peak};
use super::{Amounts, Hints, Machine, NodeMask, Seat, Taken};
use crate::pod::refusal::Refusal;

pub struct MemoryPool {
    /// By NUMA node.
    pub allocatable: BTreeMap<u16, Amounts>,
}

pub fn is_kind(resource: &str) -> bool {
    resource == "memory" || resource.starts_with("hugepages-")
}

impl MemoryPool {
    pub fn new(
        machine: &Machine,
        reserved: &BTreeMap<u16, Amounts>,
        withheld_bytes: u64,
    ) -> Result<Self, String> {
        let mut allocatable: BTreeMap<u16, Amounts> =
            machine.nodes.iter().map(|(id, node)| (*id, node.memory.clone())).collect();
        for (node, amounts) in reserved {
            for (kind, bytes) in amounts {
                let has =
                    allocatable.get_mut(node).and_then(|all| all.get_mut(kind)).filter(|has| **has >= *bytes);
                *has.ok_or_else(|| {
                    format!("reservedMemory: this machine has no NUMA node {node} with that much {kind}")
                })? -= bytes;
            }
        }
        let total: u64 = reserved.values().map(|amounts| amount(amounts, "memory")).sum();
        if total != withheld_bytes {
            let [total, withheld] =
                [total, withheld_bytes].map(|bytes| Quantity::from_bytes(bytes.cast_signed()));
            return Err(format!(
                "reservedMemory adds up to {total}: make it {withheld}, the memory of kubeReserved, systemReserved and evictionHard"
            ));
        }
        Ok(Self { allocatable })
    }

    pub fn hints(&self, wanted: &Amounts, taken: Taken<'_>) -> Hints {
        let empty = Taken { others: &[], own: &[] };
        let nodes = self.allocatable.keys().copied().collect();
        Hints::new(nodes, |mask| self.fits(wanted, empty, mask), |mask| self.fits(wanted, taken, mask))
    }

    /// The fewest nodes that include `near`, or else the fewest of all.
    pub fn take(
        &self,
        wanted: &Amounts,
        taken: Taken<'_>,
        near: Option<NodeMask>,
    ) -> Result<NodeMask, Refusal> {
        let rank = |mask: &NodeMask| (!mask.covers(near.unwrap_or_default()), mask.width());
        let best = self.hints(wanted, taken).fitting.into_iter().min_by_key(rank);
        best.ok_or_else(|| {
            Refusal::not_allocated("[memorymanager] no group of NUMA nodes has enough free memory")
        })
    }

    fn fits(&self, wanted: &Amounts, taken: Taken<'_>, mask: NodeMask) -> bool {
        let mut groups = taken.others.iter().flatten().chain(taken.own).map(|seat| seat.memory_nodes);
        groups.all(|group| group == mask || !group.meets(mask))
            && wanted.iter().all(|(kind, bytes)| *bytes <= self.free(kind, taken, mask))
    }

    fn free(&self, kind: &str, taken: Taken<'_>, mask: NodeMask) -> u64 {
        let here = |seat: &Seat| if seat.memory_nodes == mask { amount(&seat.memory, kind) } else { 0 };
        let others =
            taken.others.iter().map(|pod| peak(pod.iter().map(|seat| (seat.is_passing, here(seat)))));
        let own = taken.own.iter().filter(|seat| !seat.is_passing).map(here);
        let all =
            self.allocatable.iter().filter(|(id, _)| mask.has(**id)).map(|(_, has)| amount(has, kind)).sum();
        others.chain(own).fold(all, u64::saturating_sub)
    }
}
