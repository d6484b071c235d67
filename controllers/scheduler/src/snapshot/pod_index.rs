//! Finds the placed pods that a selector selects, and the terms of placed pods that select a given pod.
//!
//! Pods with the same namespace and labels form a cohort, which is counted by node. A selector is tested once for the 10,000
//! pods of a replica set, and only against cohorts that have a label that it demands. Equal terms are counted the same way.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;

use super::NodeCounts;
use crate::facts::{Cohort, Footprint, NodeId, Term};
use crate::index::{Index, LabelIndex};
use crate::selector::Selector;

#[derive(Default)]
pub struct PodIndex {
    cohorts: HashMap<Arc<Cohort>, NodeCounts>,
    cohorts_by_label: LabelIndex<Arc<Cohort>>,
    cohorts_by_namespace: Index<String, Arc<Cohort>>,
    terms: HashMap<Arc<Term>, NodeCounts>,
    terms_by_anchor: LabelIndex<Arc<Term>>,
}

impl PodIndex {
    /// The cohorts that the selector selects, in one namespace or in all.
    pub fn select(&self, namespace: Option<&str>, selector: &Selector) -> Vec<(&Cohort, &NodeCounts)> {
        let by_label = selector.demands().map(|labels| {
            labels.iter().map(|(key, value)| self.cohorts_by_label.get(key, value)).collect::<Vec<_>>()
        });
        let by_namespace = namespace.map(|name| vec![self.cohorts_by_namespace.get(name)]);
        let shortest = by_label
            .chain(by_namespace)
            .min_by_key(|runs| runs.iter().map(ExactSizeIterator::len).sum::<usize>());
        let mut found: Vec<_> = match shortest {
            Some(runs) => runs.into_iter().flatten().collect(),
            None => self.cohorts.keys().collect(),
        };
        found.retain(|cohort| {
            namespace.is_none_or(|name| name == cohort.namespace) && selector.matches(cohort.labels.as_ref())
        });
        found.into_iter().map(|cohort| (&**cohort, &self.cohorts[cohort])).collect()
    }

    /// The terms whose label selector matches the pod, with the places of the pods that have them.
    pub fn terms_about(&self, pod: &Footprint) -> impl Iterator<Item = (&Term, &NodeCounts)> {
        let candidates = self.terms_by_anchor.candidates(pod.labels()).flatten();
        candidates.filter(|term| term.selector.matches(pod.labels())).map(|term| (&**term, &self.terms[term]))
    }

    pub(super) fn add(&mut self, pod: &Footprint, node: NodeId) {
        if let Some(cohort) = count_up(&mut self.cohorts, pod.cohort.clone(), node) {
            self.cohorts_by_label.insert(cohort.anchors(), &cohort);
            self.cohorts_by_namespace.insert(cohort.namespace.clone(), cohort);
        }
        for term in &pod.terms {
            if let Some(term) = count_up(&mut self.terms, term.clone(), node) {
                self.terms_by_anchor.insert(term.selector.anchors(), &term);
            }
        }
    }

    pub(super) fn remove(&mut self, pod: &Footprint, node: NodeId) {
        if let Some(cohort) = count_down(&mut self.cohorts, &pod.cohort, node) {
            self.cohorts_by_label.remove(cohort.anchors(), &cohort);
            self.cohorts_by_namespace.remove(&cohort.namespace, &cohort);
        }
        for term in &pod.terms {
            if let Some(term) = count_down(&mut self.terms, term, node) {
                self.terms_by_anchor.remove(term.selector.anchors(), &term);
            }
        }
    }
}

/// Returns the key if this is its first pod.
fn count_up<K: Hash + Eq>(
    all: &mut HashMap<Arc<K>, NodeCounts>,
    key: Arc<K>,
    node: NodeId,
) -> Option<Arc<K>> {
    let counts = all.entry(key.clone()).or_default();
    let is_first = counts.is_empty();
    counts.update(node, |count| count + 1);
    is_first.then_some(key)
}

/// Returns the key if this was its last pod.
fn count_down<K: Hash + Eq>(all: &mut HashMap<Arc<K>, NodeCounts>, key: &K, node: NodeId) -> Option<Arc<K>> {
    let counts = all.get_mut(key)?;
    counts.update(node, |count| count - 1);
    if counts.is_empty() { all.remove_entry(key).map(|(key, _)| key) } else { None }
}
