//! TaintToleration: NoSchedule and NoExecute taints must be tolerated; PreferNoSchedule taints lower the score.

use balsa_machinery::taint::{PREFER_NO_SCHEDULE, is_tolerated};
use k8s_openapi::api::core::v1::Taint;

use crate::facts::{NodeInfo, PodFacts};
use crate::plugin::{BEST, Event, Plugin, Prepared, filter, require, scaled};
use crate::snapshot::Snapshot;

#[derive(Default)]
pub struct TaintToleration;

impl Plugin for TaintToleration {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, _: &'a Snapshot) -> Prepared<'a> {
        filter(|node| require(admits(pod, node), "node(s) had untolerated taint(s)"))
    }

    fn score(&self, pod: &PodFacts, nodes: &[&NodeInfo], _: &Snapshot) -> Option<Vec<i64>> {
        let dislikes =
            nodes.iter().map(|node| untolerated(pod, node).filter(|taint| is_soft(taint)).count() as i64);
        Some(scaled(dislikes.collect())?.into_iter().map(|dislike| BEST - dislike).collect())
    }

    fn may_help(&self, pod: &PodFacts, event: Event<'_>, _: &Snapshot) -> bool {
        matches!(event, Event::Node(Some(node)) if admits(pod, node))
    }
}

pub fn admits(pod: &PodFacts, node: &NodeInfo) -> bool {
    untolerated(pod, node).all(is_soft)
}

fn untolerated<'a>(pod: &PodFacts, node: &'a NodeInfo) -> impl Iterator<Item = &'a Taint> {
    node.taints.iter().filter(|taint| !is_tolerated(taint, pod.tolerations()))
}

fn is_soft(taint: &Taint) -> bool {
    taint.effect == PREFER_NO_SCHEDULE
}
