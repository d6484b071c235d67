//! InterPodAffinity: affinity and anti-affinity, of the waiting pod and of those that are placed.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::Value;

use super::Built;
use crate::facts::{Footprint, NodeInfo, PodFacts, Relation, Term};
use crate::parse::{decode, ensure};
use crate::plugin::{Cause, Event, Filter, Plugin, Prepared, Verdict, conflict, require, scaled};
use crate::snapshot::{DomainCounts, NodeCounts, Snapshot};

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct InterPodAffinity {
    hard_pod_affinity_weight: Option<u8>,
    ignore_preferred_terms_of_existing_pods: bool,
}

struct State<'a> {
    pod: &'a PodFacts,
    snapshot: &'a Snapshot,
    /// The pods that match all of the pod's affinity terms.
    wanted: Tally,
    wanted_total: i64,
    wants_itself: bool,
    /// The pods that match one of its anti-affinity terms.
    avoided: Tally,
    /// The pods whose anti-affinity matches it.
    avoiding: Tally,
}

/// Counts by topology key and domain.
#[derive(Default)]
struct Tally(Vec<(String, DomainCounts)>);

pub fn build(args: Value) -> Built {
    let plugin: InterPodAffinity = decode(args)?;
    ensure(plugin.hard_pod_affinity_weight <= Some(100), "hardPodAffinityWeight must be from 0 to 100")?;
    Ok(Arc::new(plugin))
}

impl Plugin for InterPodAffinity {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, snapshot: &'a Snapshot) -> Prepared<'a> {
        let [mut wanted, mut avoided, mut avoiding] = <[Tally; 3]>::default();
        for term in terms(pod, Relation::Affinity) {
            let counts = wanted.of(term, snapshot);
            for (cohort, pods) in snapshot.pods.select(term.namespace(), &term.selector) {
                if terms(pod, Relation::Affinity)
                    .all(|term| term.matches(&cohort.namespace, cohort.labels.as_ref(), &snapshot.namespaces))
                {
                    counts.add_all(pods, 1);
                }
            }
        }
        for term in terms(pod, Relation::AntiAffinity) {
            avoided.add_selected(term, 1, snapshot);
        }
        for (term, pods) in
            terms_about(pod, snapshot).filter(|(term, _)| term.relation == Relation::AntiAffinity)
        {
            avoiding.of(term, snapshot).add_all(pods, 1);
        }
        // A nominated pod may still bring an anti-affinity along.
        if pod.terms.is_empty() && avoiding.0.is_empty() && snapshot.nominations.is_empty() {
            return Ok(None);
        }
        let wanted_total = wanted.counts().flat_map(|counts| &counts.by_domain).sum();
        let wants_itself = wants(pod, pod, snapshot);
        Ok(Some(Box::new(State { pod, snapshot, wanted, wanted_total, wants_itself, avoided, avoiding })))
    }

    fn score(&self, pod: &PodFacts, nodes: &[&NodeInfo], snapshot: &Snapshot) -> Option<Vec<i64>> {
        let mut weights = Tally::default();
        for term in &pod.terms {
            if let Relation::Preferred(weight) = term.relation {
                weights.add_selected(term, weight, snapshot);
            }
        }
        if self.ignore_preferred_terms_of_existing_pods && weights.0.is_empty() {
            return None;
        }
        for (term, pods) in terms_about(pod, snapshot) {
            let weight = match term.relation {
                Relation::Preferred(weight) => weight,
                Relation::Affinity => self.hard_pod_affinity_weight.unwrap_or(1).into(),
                Relation::AntiAffinity => continue,
            };
            weights.of(term, snapshot).add_all(pods, weight);
        }
        if weights.0.is_empty() {
            return None;
        }
        let sums: Vec<i64> = nodes.iter().map(|node| weights.at(node)).collect();
        let lowest = *sums.iter().min()?;
        scaled(sums.into_iter().map(|sum| sum - lowest).collect())
    }

    fn causes(&self) -> &'static [Cause] {
        &[Cause::Node, Cause::PodCame, Cause::PodLeft, Cause::Namespace]
    }

    fn may_help(&self, pod: &PodFacts, event: Event<'_>, snapshot: &Snapshot) -> bool {
        match event {
            Event::PodCame(other) => {
                terms(pod, Relation::Affinity).any(|term| term.selects(other, &snapshot.namespaces))
            }
            Event::PodLeft(other, _) => {
                pod.terms.iter().any(|term| term.selects(other, &snapshot.namespaces))
                    || terms(other, Relation::AntiAffinity)
                        .any(|term| term.selects(pod, &snapshot.namespaces))
            }
            Event::Node(_)
            | Event::Namespace
            | Event::Storage(_)
            | Event::Devices(_)
            | Event::DeviceClass => true,
        }
    }
}

impl Filter for State<'_> {
    fn check(&self, node: &NodeInfo) -> Verdict {
        // Pods that want each other could never start unless the first may go anywhere.
        let is_first = self.wanted_total == 0 && self.wants_itself;
        let is_near =
            self.wanted.counts().all(|counts| counts.at(node.id).is_some_and(|count| count > 0 || is_first));
        require(is_near, "node(s) didn't match pod affinity rules")?;
        conflict(self.avoided.at(node) > 0, "node(s) didn't match pod anti-affinity rules")?;
        conflict(self.avoiding.at(node) > 0, "node(s) didn't satisfy existing pods anti-affinity rules")
    }

    fn count_pod(&mut self, other: &Footprint, node: &NodeInfo, change: i64) {
        let (pod, snapshot) = (self.pod, self.snapshot);
        if wants(pod, other, snapshot) {
            for term in terms(pod, Relation::Affinity).filter(|term| node.label(&term.topology_key).is_some())
            {
                self.wanted.of(term, snapshot).add(node.id, change);
                self.wanted_total += change;
            }
        }
        for term in
            terms(pod, Relation::AntiAffinity).filter(|term| term.selects(other, &snapshot.namespaces))
        {
            self.avoided.of(term, snapshot).add(node.id, change);
        }
        for term in
            terms(other, Relation::AntiAffinity).filter(|term| term.selects(pod, &snapshot.namespaces))
        {
            self.avoiding.of(term, snapshot).add(node.id, change);
        }
    }
}

impl Tally {
    fn of(&mut self, term: &Term, snapshot: &Snapshot) -> &mut DomainCounts {
        let at = self.0.iter().position(|(key, _)| *key == term.topology_key).unwrap_or_else(|| {
            self.0.push((term.topology_key.clone(), snapshot.domain_counts(&term.topology_key)));
            self.0.len() - 1
        });
        &mut self.0[at].1
    }

    fn counts(&self) -> impl Iterator<Item = &DomainCounts> {
        self.0.iter().map(|(_, counts)| counts)
    }

    fn add_selected(&mut self, term: &Term, weight: i64, snapshot: &Snapshot) {
        let counts = self.of(term, snapshot);
        for (cohort, pods) in snapshot.pods.select(term.namespace(), &term.selector) {
            if term.matches(&cohort.namespace, cohort.labels.as_ref(), &snapshot.namespaces) {
                counts.add_all(pods, weight);
            }
        }
    }

    /// The sum over all domains that the node is in.
    fn at(&self, node: &NodeInfo) -> i64 {
        self.counts().filter_map(|counts| counts.at(node.id)).sum()
    }
}

fn terms(pod: &Footprint, relation: Relation) -> impl Iterator<Item = &Term> {
    pod.terms.iter().map(Arc::as_ref).filter(move |term| term.relation == relation)
}

fn terms_about<'a>(
    pod: &PodFacts,
    snapshot: &'a Snapshot,
) -> impl Iterator<Item = (&'a Term, &'a NodeCounts)> {
    snapshot.pods.terms_about(pod).filter(|(term, _)| term.selects(pod, &snapshot.namespaces))
}

fn wants(pod: &PodFacts, other: &Footprint, snapshot: &Snapshot) -> bool {
    terms(pod, Relation::Affinity).all(|term| term.selects(other, &snapshot.namespaces))
}
