//! Resolves the words of a target.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use rand::rngs::StdRng;
use rand::seq::SliceRandom;

use super::{Fleet, Machine, Voter};
use crate::api::machine_fault::Term;

const ZONE_LABEL: &str = "topology.kubernetes.io/zone";

/// Machines by name, each with the components that were named. None means all.
pub type Chosen<'a> = Vec<(&'a Machine, Vec<String>)>;

impl Fleet {
    pub(super) fn choose(
        &self,
        terms: &[Term],
        random: &mut StdRng,
        fits: impl Fn(&Machine) -> bool,
    ) -> Result<Chosen<'_>> {
        let mut chosen = BTreeMap::new();
        for Term { machines: word, component } in terms {
            let (mut machines, count) = self.candidates(word)?;
            machines.retain(|machine| fits(machine));
            machines.shuffle(random);
            machines.truncate(count);
            ensure!(
                !machines.is_empty(),
                "no machine that this fault can strike is {word:?}: see balsa status"
            );
            let component = component.as_ref().or((word == "apiserver").then_some(word));
            for machine in machines {
                chosen.entry(&machine.name).or_insert((machine, Vec::new())).1.push(component.cloned());
            }
        }
        Ok(chosen
            .into_values()
            .map(|(machine, named)| (machine, Option::from_iter(named).unwrap_or_default()))
            .collect())
    }

    /// Also returns how many of them the word means.
    fn candidates(&self, word: &str) -> Result<(Vec<&Machine>, usize)> {
        let those = |fits: &dyn Fn(&Machine) -> bool| {
            Vec::from_iter(self.machines.iter().filter(|machine| fits(machine)))
        };
        let voters = |fits: fn(&Voter) -> bool| {
            those(&|machine| self.voter(machine).is_some_and(|voter| voter.is_up && fits(voter)))
        };
        let named = those(&|machine| machine.name == word);
        Ok(match (word, word.split_once('=')) {
            _ if !named.is_empty() => (named, 1),
            (_, Some((label, value))) => {
                let label = if label.trim() == "zone" { ZONE_LABEL } else { label.trim() };
                (
                    those(&|machine| machine.labels.get(label).is_some_and(|own| own == value.trim())),
                    usize::MAX,
                )
            }
            ("one", _) => (voters(|_| true), 1),
            ("leader", _) => (voters(|voter| voter.is_leader), 1),
            ("follower", _) => (voters(|voter| !voter.is_leader), 1),
            ("minority", _) => (voters(|_| true), self.voters.len().saturating_sub(1) / 2),
            ("majority", _) => (voters(|_| true), self.voters.len() / 2 + 1),
            ("worker", _) => (those(&|machine| machine.has_node && !machine.has_api_server), 1),
            ("apiserver", _) => (those(&|machine| machine.has_api_server), 1),
            ("all", _) => (those(&|_| true), usize::MAX),
            _ => bail!(
                "there is no machine {word:?}: give a name from balsa node list, a label such as zone=a, or one, leader, follower, minority, majority, worker, apiserver or all"
            ),
        })
    }
}
