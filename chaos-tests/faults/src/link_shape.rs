//! The shapes of partitions, for scenarios and experiments.

use std::collections::BTreeSet;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use crate::job::Effect;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "snake_case")]
#[value(rename_all = "snake_case")]
pub enum LinkShape {
    /// Drop packets in both directions between the target and the other machines
    #[default]
    Full,
    /// Drop packets from the target to the other machines
    OneWay,
    /// Drop packets from the other machines to the target
    Deaf,
    /// Reset connections to the target's peer port; its outgoing connections still work
    PortRefused,
    /// Drop packets to the target's peer port; its outgoing connections still work
    PortDropped,
    /// Each member reaches only its two neighbours on a ring; with five members, each sees a different majority
    Ring,
    /// Split the members into two halves; only the first target reaches both
    Bridge,
}

impl LinkShape {
    pub fn is_peer_port(self) -> bool {
        matches!(self, Self::PortRefused | Self::PortDropped)
    }

    pub fn partition_effect(self) -> Effect {
        if self == Self::PortRefused { Effect::Refuse {} } else { Effect::Drop { share: 1.0 } }
    }
}

/// The links (from, to) that are cut among these machines, of which `aside` are the target.
pub fn cuts(shape: LinkShape, among: &[usize], aside: &[usize]) -> BTreeSet<(usize, usize)> {
    let all = || {
        let pairs = among.iter().flat_map(|&from| among.iter().map(move |&to| (from, to)));
        pairs.filter(|(from, to)| from != to)
    };
    let is_aside = |number: &usize| aside.contains(number);
    match shape {
        LinkShape::Full => all().filter(|(from, to)| is_aside(from) != is_aside(to)).collect(),
        LinkShape::OneWay => all().filter(|(from, to)| is_aside(from) && !is_aside(to)).collect(),
        LinkShape::Deaf | LinkShape::PortRefused | LinkShape::PortDropped => {
            all().filter(|(from, to)| !is_aside(from) && is_aside(to)).collect()
        }
        LinkShape::Ring => {
            let place = |number: usize| among.iter().position(|other| *other == number).unwrap_or_default();
            let apart = |(from, to): &(usize, usize)| place(*from).abs_diff(place(*to));
            all().filter(|pair| !matches!(apart(pair), d if d == 1 || d == among.len() - 1)).collect()
        }
        LinkShape::Bridge => {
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

#[cfg(test)]
mod tests {
    use super::*;

    fn check(shape: LinkShape, members: usize, aside: &[usize], expected: &[(usize, usize)]) {
        let all: Vec<usize> = (0..members).collect();
        assert_eq!(cuts(shape, &all, aside), expected.iter().copied().collect(), "{shape:?} of {members}");
    }

    #[test]
    fn a_full_partition_cuts_both_ways() {
        check(LinkShape::Full, 3, &[0], &[(0, 1), (1, 0), (0, 2), (2, 0)]);
    }

    #[test]
    fn one_way_is_half_of_it() {
        check(LinkShape::OneWay, 3, &[0], &[(0, 1), (0, 2)]);
        check(LinkShape::Deaf, 3, &[0], &[(1, 0), (2, 0)]);
    }

    #[test]
    fn on_a_ring_of_five_each_hears_two() {
        let cuts = cuts(LinkShape::Ring, &[0, 1, 2, 3, 4], &[]);
        for member in 0..5 {
            assert_eq!(cuts.iter().filter(|(_, to)| *to == member).count(), 2, "{cuts:?}");
        }
    }

    #[test]
    fn a_bridge_is_heard_by_both_halves() {
        check(LinkShape::Bridge, 3, &[1], &[(0, 2), (2, 0)]);
        assert!(
            cuts(LinkShape::Bridge, &[0, 1, 2, 3, 4], &[2]).iter().all(|(from, to)| *from != 2 && *to != 2)
        );
    }

    #[test]
    fn machines_without_a_member_are_no_part_of_a_ring() {
        let cuts = cuts(LinkShape::Ring, &[2, 4, 5, 7, 8], &[]);
        assert_eq!(cuts.iter().filter(|(_, to)| *to == 2).map(|(from, _)| *from).collect::<Vec<_>>(), [5, 7]);
    }
}
