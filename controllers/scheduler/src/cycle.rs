//! Runs one pod through the filters and scores of its profile.
//!
//! It does no I/O and knows no plugin by name.

use std::sync::Arc;

use tracing::trace;

use crate::devices::Grant;
use crate::diagnosis::Diagnosis;
use crate::facts::{Footprint, NodeInfo, PodFacts};
use crate::limits::NODES_COMPARED_MIN;
use crate::plugin::{Filter, Rejection};
use crate::profile::{Enabled, Profile};
use crate::snapshot::Snapshot;

pub struct Cycle<'a> {
    pub pod: &'a PodFacts,
    pub snapshot: &'a Snapshot,
    pub diagnosis: Diagnosis<'a>,
    profile: &'a Profile,
    filters: Vec<(&'a Enabled, Box<dyn Filter + 'a>)>,
}

impl<'a> Cycle<'a> {
    pub fn new(profile: &'a Profile, pod: &'a PodFacts, snapshot: &'a Snapshot) -> Self {
        let mut cycle = Self { pod, snapshot, profile, diagnosis: Diagnosis::default(), filters: Vec::new() };
        for enabled in &profile.filters {
            match enabled.plugin.prepare(pod, snapshot) {
                Ok(filter) => cycle.filters.extend(filter.map(|filter| (enabled, filter))),
                Err(refusal) => {
                    cycle.diagnosis.refusal = Some(refusal);
                    cycle.diagnosis.blame(&enabled.plugin);
                    break;
                }
            }
        }
        cycle
    }

    /// Checks nodes until enough have passed. `cursor` moves on, so that the next pod begins with other nodes.
    pub fn search(&mut self, cursor: &mut usize) -> Vec<&'a NodeInfo> {
        let enough = enough_nodes(self.snapshot.node_count(), self.profile.percentage_of_nodes);
        let mut feasible = Vec::with_capacity(enough);
        for node in self.candidates(*cursor) {
            *cursor = cursor.wrapping_add(1);
            match self.check(node) {
                Ok(()) => feasible.push(node),
                Err(rejection) => self.diagnosis.record(node, rejection),
            }
            if feasible.len() >= enough {
                break;
            }
        }
        feasible
    }

    /// The node must pass with the pods that are nominated for it, whose room is kept, and also without them, since an
    /// affinity cannot rely on a pod that may never come.
    pub fn check(&mut self, node: &NodeInfo) -> Result<(), Rejection> {
        let (pod, snapshot) = (self.pod, self.snapshot);
        let ahead = || {
            snapshot
                .nominations
                .on(&node.name)
                .filter(|other| other.priority >= pod.priority && other.uid != pod.uid)
        };
        if !snapshot.nominations.is_empty() && ahead().next().is_some() {
            let mut fuller = node.clone();
            ahead().for_each(|other| self.add_pod(other, &mut fuller));
            let verdict = self.run_filters(&fuller);
            ahead().for_each(|other| self.remove_pod(other, &mut fuller));
            verdict?;
        }
        self.run_filters(node)
    }

    /// Supposes a pod on a copy of a node. The caller undoes that before it checks another node.
    pub fn add_pod(&mut self, other: &Arc<Footprint>, copy: &mut NodeInfo) {
        copy.add(other.clone());
        self.filters.iter_mut().for_each(|(_, filter)| filter.count_pod(other, copy, 1));
    }

    pub fn remove_pod(&mut self, other: &Arc<Footprint>, copy: &mut NodeInfo) {
        copy.remove(other);
        self.filters.iter_mut().for_each(|(_, filter)| filter.count_pod(other, copy, -1));
    }

    /// The weighted sum of all scores for each node.
    pub fn score(&self, nodes: &[&NodeInfo]) -> Vec<i64> {
        let mut totals = vec![0; nodes.len()];
        for Enabled { name, weight, plugin } in &self.profile.scores {
            let Some(scores) = plugin.score(self.pod, nodes, self.snapshot) else { continue };
            trace!(plugin = name, weight, ?scores);
            totals.iter_mut().zip(scores).for_each(|(total, score)| *total += weight * score);
        }
        totals
    }

    /// Fails if a filter has met an error.
    pub fn soundness(&self) -> Result<(), String> {
        let error = self.filters.iter().find_map(|(enabled, filter)| {
            filter.error().map(|error| format!("running {:?} filter plugin: {error}", enabled.name))
        });
        error.map_or(Ok(()), Err)
    }

    pub fn post_filter(&self) -> Option<(&'static str, Option<Grant>)> {
        self.filters.iter().find_map(|(_, filter)| filter.post_filter())
    }

    fn run_filters(&mut self, node: &NodeInfo) -> Result<(), Rejection> {
        for (enabled, filter) in &self.filters {
            filter.check(node).inspect_err(|_| self.diagnosis.blame(&enabled.plugin))?;
        }
        Ok(())
    }

    fn candidates(&mut self, start: usize) -> Box<dyn Iterator<Item = &'a NodeInfo> + 'a> {
        let narrowed =
            self.filters.iter().find_map(|(enabled, filter)| Some((enabled, filter.only_nodes()?)));
        let Some((enabled, names)) = narrowed else { return Box::new(self.snapshot.nodes_from(start)) };
        let nodes: Vec<_> = names.iter().filter_map(|name| self.snapshot.node(name)).collect();
        let reason = format!("node(s) didn't satisfy plugin(s) [{}]", enabled.name);
        self.diagnosis.count(reason, self.snapshot.node_count() - nodes.len());
        self.diagnosis.blame(&enabled.plugin);
        Box::new(nodes.into_iter())
    }
}

/// Without a configured percentage it is 50, less 1 for every 125 nodes, and at least 5.
fn enough_nodes(nodes: usize, percentage: usize) -> usize {
    let percentage = if percentage == 0 { 50_usize.saturating_sub(nodes / 125).max(5) } else { percentage };
    (nodes * percentage / 100).max(NODES_COMPARED_MIN)
}
