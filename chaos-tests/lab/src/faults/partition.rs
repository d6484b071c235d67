//! `partition`: machines do not hear each other, though all of them run and serve clients.
//!
//! Packets are dropped where they arrive, by nftables in the namespace of whoever does not hear: connections hang, as they
//! do when a cable is cut, and are not reset. They are known by the hardware address of their sender, so that what a machine
//! forwards for its pods is cut with it.
//! Two shapes close only the target's peer port, as a firewall rule does, and leave the connections that it opens alone.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use balsa_faults::link_shape::{LinkShape, cuts};
use balsa_faults::{Effect, Job, Traffic};
use serde::{Deserialize, Serialize};

use super::{Act, Arena, links, machine_names};
pub use crate::compat::partition::Shape;
use crate::member::PEER_PORT;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Partition {
    shape: LinkShape,
    pub(crate) aside: Vec<usize>,
    /// Those between which packets are dropped.
    among: Vec<usize>,
    /// It replaces the drop of all packets.
    pub(crate) effect: Option<Effect>,
    /// Tells its rules from those of other faults.
    #[serde(default)]
    id: u32,
}

impl Partition {
    /// `aside` are machines.
    pub(crate) fn of(shape: LinkShape, effect: Option<Effect>, arena: &dyn Arena, aside: Vec<usize>) -> Self {
        let among = match shape {
            LinkShape::Full | LinkShape::OneWay | LinkShape::Deaf => {
                (0..arena.machine_names().len()).collect()
            }
            LinkShape::Ring | LinkShape::Bridge | LinkShape::PortRefused | LinkShape::PortDropped => {
                member_machines(arena)
            }
        };
        Self { shape, aside, among, effect, id: rand::random() }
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
        let effect = self.effect.clone().unwrap_or(self.shape.partition_effect());
        let job = |(to, senders): (usize, _)| {
            let traffic = Traffic {
                incoming: true,
                senders,
                port: self.shape.is_peer_port().then_some(PEER_PORT),
                ..Traffic::default()
            };
            links::job(u64::from(self.id) << 8 | to as u64, arena.host(to), traffic, effect.clone())
        };
        Ok(arrivals.into_iter().map(job).collect())
    }

    /// (from, to): what `from` sends does not arrive at `to`.
    fn cuts(&self) -> BTreeSet<(usize, usize)> {
        cuts(self.shape, &self.among, &self.aside)
    }
}

impl Act for Partition {
    fn what(&self, arena: &dyn Arena) -> String {
        let aside = machine_names(arena, self.aside.iter().copied());
        let way = match self.shape {
            LinkShape::Full => "from and to",
            LinkShape::OneWay => "from",
            LinkShape::Deaf | LinkShape::PortRefused | LinkShape::PortDropped => "to",
            LinkShape::Ring => "across the ring of",
            LinkShape::Bridge => "between the halves around",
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
            LinkShape::Full => format!("cut {aside} off from the others"),
            LinkShape::OneWay => format!("{aside} is not heard by the others"),
            LinkShape::Deaf => format!("{aside} does not hear the others"),
            LinkShape::PortRefused => format!("the peer port of {aside} refuses connections"),
            LinkShape::PortDropped => format!("packets to the peer port of {aside} are dropped"),
            LinkShape::Ring => "members hear only their neighbours on a ring".to_owned(),
            LinkShape::Bridge => {
                format!("two halves that only {} hears", machine_names(arena, self.aside.first().copied()))
            }
        }
    }

    fn parts(&self) -> &[usize] {
        &[]
    }

    fn machines(&self, _: &dyn Arena) -> BTreeSet<usize> {
        match self.shape {
            LinkShape::Full
            | LinkShape::OneWay
            | LinkShape::Deaf
            | LinkShape::PortRefused
            | LinkShape::PortDropped => self.aside.iter().copied().collect(),
            LinkShape::Ring | LinkShape::Bridge => {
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
