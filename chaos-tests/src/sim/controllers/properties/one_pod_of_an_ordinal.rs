//! Two pods with one ordinal never run at the same time. A pod runs until its kubelet reports the end or its node is removed,
//! even if a controller has removed the pod's object.

use std::collections::BTreeMap;

use balsa_chaos_engine::properties::Check;
use balsa_machinery::json::text;

use super::require;
use crate::sim::controllers::history::{History, has_ended, name, phase, uid};

pub fn check(history: &History, check: &mut Check) {
    // The uid and the node of each ordinal's pod.
    let mut running: BTreeMap<&str, (&str, &str)> = BTreeMap::new();
    for write in &history.writes {
        let object = &write.object;
        if write.kind() == "Node" && write.removed {
            running.retain(|_, (_, node)| *node != name(object));
        }
        let ordinal = object["metadata"]["labels"]["statefulset.kubernetes.io/pod-name"].as_str();
        let Some(ordinal) = ordinal.filter(|_| write.author == "node") else { continue };
        if has_ended(object) {
            running.retain(|_, (pod, _)| *pod != uid(object));
        } else if phase(object) == "Running" {
            let other = running.insert(ordinal, (uid(object), text(object, "/spec/nodeName")));
            require(check, other.is_none_or(|(pod, _)| pod == uid(object)), || {
                format!("{write} as running beside {other:?}")
            });
        }
    }
}
