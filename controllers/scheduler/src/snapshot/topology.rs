//! Node labels as vectors: the domain of each node under a topology key, and the nodes that pass a test.
//!
//! A domain is the set of nodes that share a label's value. A vector is made at its first use and kept until a node comes,
//! goes, or changes its labels or taints; decisions in between compare no strings.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::{NodeCounts, Snapshot};
use crate::facts::{NodeId, NodeInfo};
use crate::limits::NODE_VIEWS_CACHED;

#[derive(Default)]
pub struct Views {
    domains: Mutex<HashMap<String, Arc<Domains>>>,
    sets: Mutex<HashMap<String, Arc<NodeSet>>>,
}

struct Domains {
    of_node: Vec<Option<u32>>,
    count: usize,
}

pub struct NodeSet(Vec<bool>);

/// A number for each domain of one topology key.
pub struct DomainCounts {
    domains: Arc<Domains>,
    pub by_domain: Vec<i64>,
}

impl Snapshot {
    /// Zero for each domain of the key.
    pub fn domain_counts(&self, key: &str) -> DomainCounts {
        let domains = cached(&self.views.domains, key, || {
            let mut numbers = HashMap::new();
            let of_node = self.slots.iter().map(|node| {
                let next = numbers.len() as u32;
                Some(*numbers.entry(node.label(key)?).or_insert(next))
            });
            Domains { of_node: of_node.collect(), count: numbers.len() }
        });
        DomainCounts { by_domain: vec![0; domains.count], domains }
    }

    /// The nodes that pass `test`. The test may read only a node's name, labels and taints; `identity` must spell out all
    /// else that it depends on.
    pub fn nodes_where(&self, identity: &str, test: impl Fn(&NodeInfo) -> bool) -> Arc<NodeSet> {
        let make = || NodeSet(self.slots.iter().map(|info| info.node.is_some() && test(info)).collect());
        cached(&self.views.sets, identity, make)
    }
}

impl NodeSet {
    pub fn contains(&self, node: NodeId) -> bool {
        self.0.get(node) == Some(&true)
    }
}

impl DomainCounts {
    /// `None` if the node lacks the label.
    pub fn domain_of(&self, node: NodeId) -> Option<usize> {
        self.domains.of_node.get(node)?.map(|domain| domain as usize)
    }

    /// The number of the node's domain.
    pub fn at(&self, node: NodeId) -> Option<i64> {
        self.domain_of(node).map(|domain| self.by_domain[domain])
    }

    pub fn add(&mut self, node: NodeId, amount: i64) {
        if let Some(domain) = self.domain_of(node) {
            self.by_domain[domain] += amount;
        }
    }

    pub fn add_all(&mut self, pods: &NodeCounts, weight: i64) {
        pods.iter().for_each(|(node, count)| self.add(*node, count * weight));
    }
}

fn cached<T>(cache: &Mutex<HashMap<String, Arc<T>>>, key: &str, make: impl FnOnce() -> T) -> Arc<T> {
    let mut cache = cache.lock();
    if let Some(found) = cache.get(key) {
        return found.clone();
    }
    if cache.len() >= NODE_VIEWS_CACHED {
        cache.clear();
    }
    cache.entry(key.to_owned()).or_insert(Arc::new(make())).clone()
}
