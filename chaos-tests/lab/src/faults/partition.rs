//! `partition`: machines do not hear each other, though all of them run and serve clients.
//!
//! Packets are dropped where they arrive, by nftables in the namespace of whoever does not hear: connections hang, as they
//! do when a cable is cut, and are not reset. They are known by the hardware address of their sender, so that what a machine
//! forwards for its pods is cut with it.
//! Two shapes close only the target's peer port, as a firewall rule does, and leave the connections that it opens alone.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
pub use balsa_faults::shape::Shape;
use balsa_faults::shape::{ClosedPort, cuts, partition_effect};
use balsa_faults::{Effect, Job, Traffic};
use serde::{Deserialize, Serialize};

use super::degrade::Degrade;
use super::{Act, Arena, Fault, links, machine_names};
use crate::member::PEER_PORT;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Partition {
    shape: Shape,
    aside: Vec<usize>,
    /// Those between which packets are dropped.
    among: Vec<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    port: Option<ClosedPort>,
    /// It replaces the drop of all packets.
    effect: Option<Effect>,
    /// Tells its rules from those of other faults.
    #[serde(default)]
    id: u32,
}

impl Partition {
    /// `aside` are machines.
    pub fn new(shape: Shape, arena: &dyn Arena, aside: Vec<usize>) -> Self {
        let among = match shape {
            Shape::Full | Shape::OneWay | Shape::Deaf => (0..arena.machine_names().len()).collect(),
            Shape::Ring | Shape::Bridge => member_machines(arena),
        };
        Self { shape, aside, among, port: None, effect: None, id: rand::random() }
    }

    /// One for each machine at which packets are struck.
    fn jobs(&self, arena: &dyn Arena) -> Result<Vec<Job>> {
        let mut arrivals = BTreeMap::<usize, Vec<u64>>::new();
        for (from, to) in self.cuts() {
            arrivals
                .entry(to)
                .or_default()
                .push(u64::from_str_radix(&arena.host(from).hardware_address()?.replace(':', ""), 16)?);
        }
        let effect = self.effect.clone().unwrap_or(partition_effect(self.port));
        let job = |(to, senders): (usize, _)| {
            let traffic =
                Traffic { incoming: true, senders, port: self.port.map(|_| PEER_PORT), ..Traffic::default() };
            links::job(u64::from(self.id) << 8 | to as u64, arena.host(to), traffic, effect.clone())
        };
        Ok(arrivals.into_iter().map(job).collect())
    }

    /// (from, to): what `from` sends does not arrive at `to`.
    fn cuts(&self) -> BTreeSet<(usize, usize)> {
        cuts(self.shape, &self.among, &self.aside)
    }
}

impl Fault {
    /// Applies the name by which a partition's shape was given: `port_refused` and `port_dropped` narrow it to the peer port.
    pub fn with_shape(self, name: Option<&str>, arena: &dyn Arena) -> Self {
        let Some(port) = name.and_then(ClosedPort::of_shape) else { return self };
        let Self::Partition(partition) = self else { return self };
        Self::Partition(Partition { port: Some(port), among: member_machines(arena), ..partition })
    }

    /// Turns a partition into loss or delay on the same links.
    pub fn degraded(self, degrade: Option<&Degrade>) -> Self {
        let Self::Partition(partition) = self else { return self };
        Self::Partition(Partition { effect: degrade.map(Degrade::effect), ..partition })
    }
}

impl Act for Partition {
    fn what(&self, arena: &dyn Arena) -> String {
        let aside = machine_names(arena, self.aside.iter().copied());
        let way = match self.shape {
            Shape::Full => "from and to",
            Shape::OneWay => "from",
            Shape::Deaf => "to",
            Shape::Ring => "across the ring of",
            Shape::Bridge => "between the halves around",
        };
        match self.effect {
            Some(Effect::Delay { latency, .. }) => {
                return format!("packets {way} {aside} are delayed by {latency:?}");
            }
            Some(Effect::Drop { share }) => {
                return format!("{:.1}% of the packets {way} {aside} are lost", share * 100.0);
            }
            _ => {}
        }
        match self.shape {
            Shape::Full => format!("cut {aside} off from the others"),
            Shape::OneWay => format!("{aside} is not heard by the others"),
            Shape::Deaf => match self.port {
                None => format!("{aside} does not hear the others"),
                Some(ClosedPort::Refused) => format!("the peer port of {aside} refuses connections"),
                Some(ClosedPort::Dropped) => format!("packets to the peer port of {aside} are dropped"),
            },
            Shape::Ring => "members hear only their neighbours on a ring".to_owned(),
            Shape::Bridge => {
                format!("two halves that only {} hears", machine_names(arena, self.aside.first().copied()))
            }
        }
    }

    fn parts(&self) -> &[usize] {
        &[]
    }

    fn machines(&self, _: &dyn Arena) -> BTreeSet<usize> {
        match self.shape {
            Shape::Full | Shape::OneWay | Shape::Deaf => self.aside.iter().copied().collect(),
            Shape::Ring | Shape::Bridge => {
                self.cuts().into_iter().flat_map(|(from, to)| [from, to]).collect()
            }
        }
    }

    fn inject(&mut self, arena: &mut dyn Arena, _: &BTreeSet<usize>) -> Result<()> {
        self.jobs(arena)?.iter().try_for_each(links::inject)
    }

    fn undo(&mut self, arena: &mut dyn Arena, _: &BTreeSet<usize>) -> Result<()> {
        self.jobs(arena)?.iter().try_for_each(links::undo)
    }
}

fn member_machines(arena: &dyn Arena) -> Vec<usize> {
    arena.parts().iter().filter(|part| part.is_member()).map(|part| part.machine).collect()
}
