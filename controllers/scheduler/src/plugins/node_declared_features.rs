//! NodeDeclaredFeatures: a pod goes only to a node that declares the features that it needs (KEP-5328).

use crate::facts::PodFacts;
use crate::plugin::{Plugin, Prepared, filter, require};
use crate::snapshot::Snapshot;

#[derive(Default)]
pub struct NodeDeclaredFeatures;

impl Plugin for NodeDeclaredFeatures {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, _: &'a Snapshot) -> Prepared<'a> {
        let mut rules =
            pod.containers().flat_map(|container| container.restart_policy_rules.iter().flatten());
        if !rules.any(|rule| rule.action == "RestartAllContainers") {
            return Ok(None);
        }
        filter(|node| {
            let is_declared = node.node.as_ref().is_some_and(|node| node.restarts_all_containers);
            require(is_declared, "node(s) didn't match Pod's required features")
        })
    }
}
