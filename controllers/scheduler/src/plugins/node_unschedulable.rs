//! NodeUnschedulable: no new pods on a cordoned node, unless they tolerate its taint.

use balsa_machinery::taint::{NO_SCHEDULE, UNSCHEDULABLE, is_tolerated};
use k8s_openapi::api::core::v1::Taint;

use crate::facts::PodFacts;
use crate::plugin::{Event, Plugin, Prepared, filter, require};
use crate::snapshot::Snapshot;

#[derive(Default)]
pub struct NodeUnschedulable;

impl Plugin for NodeUnschedulable {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, _: &'a Snapshot) -> Prepared<'a> {
        let taint =
            Taint { key: UNSCHEDULABLE.to_owned(), effect: NO_SCHEDULE.to_owned(), ..Taint::default() };
        if is_tolerated(&taint, pod.tolerations()) {
            return Ok(None);
        }
        filter(|node| require(!node.is_cordoned, "node(s) were unschedulable"))
    }

    fn may_help(&self, _: &PodFacts, event: Event<'_>, _: &Snapshot) -> bool {
        matches!(event, Event::Node(Some(node)) if !node.is_cordoned)
    }
}
