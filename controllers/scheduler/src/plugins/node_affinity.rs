//! NodeAffinity: `nodeSelector` and node affinity, the pod's own and that which its profile adds.

use std::collections::BTreeSet;
use std::sync::Arc;

use balsa_machinery::node_affinity::{self, matches, selects};
use k8s_openapi::api::core::v1::{NodeAffinity as Affinity, NodeSelector, PreferredSchedulingTerm};
use serde::Deserialize;
use serde_json::Value;

use super::Built;
use crate::facts::{NodeInfo, PodFacts};
use crate::node_selector;
use crate::parse::{decode, ensure, strict};
use crate::plugin::{Event, Filter, Plugin, Prepared, Verdict, require, scaled};
use crate::snapshot::{NodeSet, Snapshot};

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct NodeAffinity {
    #[serde(deserialize_with = "strict")]
    added_affinity: Option<Affinity>,
}

struct State<'a> {
    pod: &'a PodFacts,
    enforced: Option<Arc<NodeSet>>,
    named: Option<BTreeSet<&'a str>>,
    /// Not worked out for a pod that names its nodes, as each pod of a daemon set does.
    admitted: Option<Arc<NodeSet>>,
}

pub fn build(args: Value) -> Built {
    let plugin: NodeAffinity = decode(args)?;
    let added = plugin.added_affinity.as_ref();
    ensure(
        preferred(added).all(|term| (1..=100).contains(&term.weight)),
        "addedAffinity: a weight must be from 1 to 100",
    )?;
    let terms = required(added).into_iter().flat_map(|selector| &selector.node_selector_terms);
    terms.chain(preferred(added).map(|term| &term.preference)).try_for_each(node_selector::validate)?;
    Ok(Arc::new(plugin))
}

impl Plugin for NodeAffinity {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, snapshot: &'a Snapshot) -> Prepared<'a> {
        let enforced = required(self.added_affinity.as_ref()).map(|selector| {
            snapshot.nodes_where(&format!("enforced {selector:?}"), |node| {
                selects(Some(selector), node.candidate())
            })
        });
        let named = required(affinity_of(pod)).and_then(node_selector::names);
        ensure(named.as_ref().is_none_or(|names| !names.is_empty()), "pod affinity terms conflict")?;
        let admitted = if named.is_none() { admitted(pod, snapshot) } else { None };
        if enforced.is_none() && named.is_none() && admitted.is_none() {
            return Ok(None);
        }
        Ok(Some(Box::new(State { pod, enforced, named, admitted })))
    }

    fn score(&self, pod: &PodFacts, nodes: &[&NodeInfo], snapshot: &Snapshot) -> Option<Vec<i64>> {
        let mut sums = Vec::new();
        for PreferredSchedulingTerm { preference, weight } in
            preferred(affinity_of(pod)).chain(preferred(self.added_affinity.as_ref()))
        {
            let liked = snapshot
                .nodes_where(&format!("term {preference:?}"), |node| matches(preference, node.candidate()));
            sums.resize(nodes.len(), 0);
            for (sum, _) in sums.iter_mut().zip(nodes).filter(|(_, node)| liked.contains(node.id)) {
                *sum += i64::from(*weight);
            }
        }
        scaled(sums)
    }

    fn may_help(&self, pod: &PodFacts, event: Event<'_>, _: &Snapshot) -> bool {
        matches!(event, Event::Node(Some(node)) if admits(pod, node))
    }
}

impl Filter for State<'_> {
    fn check(&self, node: &NodeInfo) -> Verdict {
        let is_allowed = self.enforced.as_ref().is_none_or(|set| set.contains(node.id));
        require(is_allowed, "node(s) didn't match scheduler-enforced node affinity")?;
        let is_admitted =
            self.admitted.as_ref().map_or_else(|| admits(self.pod, node), |set| set.contains(node.id));
        require(is_admitted, "node(s) didn't match Pod's node affinity/selector")
    }

    fn only_nodes(&self) -> Option<&BTreeSet<&str>> {
        self.named.as_ref()
    }
}

pub fn admits(pod: &PodFacts, node: &NodeInfo) -> bool {
    node_affinity::admits(pod.spec(), node.candidate())
}

/// The nodes that [`admits`] passes, or `None` if the pod demands nothing.
pub fn admitted(pod: &PodFacts, snapshot: &Snapshot) -> Option<Arc<NodeSet>> {
    let demands = (pod.spec().node_selector.as_ref(), required(affinity_of(pod)));
    (demands != (None, None))
        .then(|| snapshot.nodes_where(&format!("affinity {demands:?}"), |node| admits(pod, node)))
}

fn affinity_of(pod: &PodFacts) -> Option<&Affinity> {
    pod.spec().affinity.as_ref()?.node_affinity.as_ref()
}

fn required(affinity: Option<&Affinity>) -> Option<&NodeSelector> {
    affinity?.required_during_scheduling_ignored_during_execution.as_ref()
}

fn preferred(affinity: Option<&Affinity>) -> impl Iterator<Item = &PreferredSchedulingTerm> {
    affinity
        .into_iter()
        .flat_map(|all| all.preferred_during_scheduling_ignored_during_execution.iter().flatten())
}
