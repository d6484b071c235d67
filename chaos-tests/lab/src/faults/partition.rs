//! `partition`: machines do not hear each other, though all of them run and serve clients.
//!
//! Packets are dropped where they arrive, by nftables in the namespace of whoever does not hear: connections hang, as they
//! do when a cable is cut, and are not reset. They are known by the hardware address of their sender, so that what a machine
//! forwards for its pods is cut with it. Undone by deleting the one table that was added.
//! Two shapes close only the target's peer port, as a firewall rule does, and leave the connections that it opens alone.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::process::Stdio;

use anyhow::{Context, Result, bail};
use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use super::{Act, Arena, Fault, machine_names};
use crate::Host;
use crate::member::PEER_PORT;

const TABLE: &str = "balsa_chaos";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "snake_case")]
#[value(rename_all = "snake_case")]
pub enum Shape {
    /// Drop packets in both directions between the target and the other machines
    #[default]
    Full,
    /// Drop packets from the target to the other machines
    OneWay,
    /// Drop packets from the other machines to the target. To block only its peer port, and keep its outgoing
    /// connections, use port_refused (resets connections) or port_dropped (drops packets)
    #[serde(alias = "port_refused", alias = "port_dropped")]
    #[value(alias = "port_refused", alias = "port_dropped")]
    Deaf,
    /// Each member reaches only its two neighbours on a ring; with five members, each sees a different majority
    Ring,
    /// Split the members into two halves; only the first target reaches both
    Bridge,
}

/// Narrows [`Shape::Deaf`] to the peer port. [`Shape`] is released and exhaustive, so these are aliases of that variant.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum ClosedPort {
    Refused,
    Dropped,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Partition {
    shape: Shape,
    aside: Vec<usize>,
    /// Those between which packets are dropped.
    among: Vec<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    port: Option<ClosedPort>,
}

impl Partition {
    /// `aside` are machines.
    pub fn new(shape: Shape, arena: &dyn Arena, aside: Vec<usize>) -> Self {
        let among = match shape {
            Shape::Full | Shape::OneWay | Shape::Deaf => (0..arena.machine_names().len()).collect(),
            Shape::Ring | Shape::Bridge => member_machines(arena),
        };
        Self { shape, aside, among, port: None }
    }

    /// (from, to): what `from` sends does not arrive at `to`.
    fn cuts(&self) -> BTreeSet<(usize, usize)> {
        cuts(self.shape, &self.among, &self.aside)
    }
}

impl Fault {
    /// Applies the name by which a partition's shape was given: `port_refused` and `port_dropped` narrow it to the peer port.
    pub fn with_shape(self, name: Option<&str>, arena: &dyn Arena) -> Self {
        let port = match name {
            Some("port_refused") => ClosedPort::Refused,
            Some("port_dropped") => ClosedPort::Dropped,
            _ => return self,
        };
        let Self::Partition(partition) = self else { return self };
        Self::Partition(Partition { port: Some(port), among: member_machines(arena), ..partition })
    }
}

impl Act for Partition {
    fn what(&self, arena: &dyn Arena) -> String {
        let aside = machine_names(arena, self.aside.iter().copied());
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
        set_cuts(arena)
    }

    fn undo(&mut self, arena: &mut dyn Arena, _: &BTreeSet<usize>) -> Result<()> {
        set_cuts(arena)
    }
}

fn member_machines(arena: &dyn Arena) -> Vec<usize> {
    arena.parts().iter().filter(|part| part.is_member()).map(|part| part.machine).collect()
}

/// Makes the rules of every machine say what all partitions together cut.
fn set_cuts(arena: &dyn Arena) -> Result<()> {
    let mut arrivals: BTreeMap<usize, Vec<String>> = BTreeMap::new();
    for fault in arena.struck().faults() {
        if let Fault::Partition(partition) = fault {
            for (from, to) in partition.cuts() {
                let sender = arena.host(from).hardware_address()?;
                arrivals
                    .entry(to)
                    .or_default()
                    .push(format!("ether saddr {sender} {}", action(partition.port)));
            }
        }
    }
    for machine in 0..arena.machine_names().len() {
        nft(arena.host(machine), &rules(&arrivals.remove(&machine).unwrap_or_default().join("\n")))?;
    }
    Ok(())
}

/// The end of the nftables rule for a packet on a way that is cut.
fn action(port: Option<ClosedPort>) -> String {
    match port {
        None => "drop".to_owned(),
        Some(ClosedPort::Refused) => format!("tcp dport {PEER_PORT} reject with tcp reset"),
        Some(ClosedPort::Dropped) => format!("tcp dport {PEER_PORT} drop"),
    }
}

/// Which way is cut among these, of which `aside` are the target.
fn cuts(shape: Shape, among: &[usize], aside: &[usize]) -> BTreeSet<(usize, usize)> {
    let all = || {
        let pairs = among.iter().flat_map(|&from| among.iter().map(move |&to| (from, to)));
        pairs.filter(|(from, to)| from != to)
    };
    let is_aside = |number: &usize| aside.contains(number);
    match shape {
        Shape::Full => all().filter(|(from, to)| is_aside(from) != is_aside(to)).collect(),
        Shape::OneWay => all().filter(|(from, to)| is_aside(from) && !is_aside(to)).collect(),
        Shape::Deaf => all().filter(|(from, to)| !is_aside(from) && is_aside(to)).collect(),
        Shape::Ring => {
            let place = |number: usize| among.iter().position(|other| *other == number).unwrap_or_default();
            let apart = |(from, to): &(usize, usize)| place(*from).abs_diff(place(*to));
            all().filter(|pair| !matches!(apart(pair), d if d == 1 || d == among.len() - 1)).collect()
        }
        Shape::Bridge => {
            let bridge = aside.first().copied();
            // The others in order, the first half of them against the second.
            let others: Vec<usize> = among.iter().copied().filter(|number| Some(*number) != bridge).collect();
            let left = &others[..others.len() / 2];
            all()
                .filter(|(from, to)| Some(*from) != bridge && Some(*to) != bridge)
                .filter(|(from, to)| left.contains(from) != left.contains(to))
                .collect()
        }
    }
}

/// Naming a table before deleting it makes the deletion good for one that is not there. Before routing, so that packets
/// which are only passing through are dropped as well.
fn rules(arrivals: &str) -> String {
    let clean = format!("table inet {TABLE}\ndelete table inet {TABLE}\n");
    if arrivals.is_empty() {
        return clean;
    }
    let chain = format!("type filter hook prerouting priority -400\n{arrivals}");
    format!("{clean}table inet {TABLE} {{\nchain arrivals {{\n{chain}\n}}\n}}\n")
}

fn nft(host: &Host, text: &str) -> Result<()> {
    let mut nft = host
        .command("nft")
        .args(["-f", "-"])
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .context("run nft (package nftables)")?;
    let mut stdin = nft.stdin.take().expect("its input is piped");
    stdin.write_all(text.as_bytes()).context("give rules to nft")?;
    drop(stdin);
    let output = nft.wait_with_output().context("wait for nft")?;
    if !output.status.success() {
        bail!("nft refused {text:?}: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(shape: Shape, members: usize, aside: &[usize], expected: &[(usize, usize)]) {
        let all: Vec<usize> = (0..members).collect();
        assert_eq!(cuts(shape, &all, aside), expected.iter().copied().collect(), "{shape:?} of {members}");
    }

    #[test]
    fn a_full_partition_cuts_both_ways() {
        check(Shape::Full, 3, &[0], &[(0, 1), (1, 0), (0, 2), (2, 0)]);
    }

    #[test]
    fn one_way_is_half_of_it() {
        check(Shape::OneWay, 3, &[0], &[(0, 1), (0, 2)]);
        check(Shape::Deaf, 3, &[0], &[(1, 0), (2, 0)]);
    }

    #[test]
    fn on_a_ring_of_five_each_hears_two() {
        let cuts = cuts(Shape::Ring, &[0, 1, 2, 3, 4], &[]);
        for member in 0..5 {
            assert_eq!(cuts.iter().filter(|(_, to)| *to == member).count(), 2, "{cuts:?}");
        }
    }

    #[test]
    fn a_bridge_is_heard_by_both_halves() {
        check(Shape::Bridge, 3, &[1], &[(0, 2), (2, 0)]);
        assert!(cuts(Shape::Bridge, &[0, 1, 2, 3, 4], &[2]).iter().all(|(from, to)| *from != 2 && *to != 2));
    }

    #[test]
    fn machines_without_a_member_are_no_part_of_a_ring() {
        let cuts = cuts(Shape::Ring, &[2, 4, 5, 7, 8], &[]);
        assert_eq!(cuts.iter().filter(|(_, to)| *to == 2).map(|(from, _)| *from).collect::<Vec<_>>(), [5, 7]);
    }
}
