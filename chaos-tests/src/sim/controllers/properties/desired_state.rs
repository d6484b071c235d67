//! After the healing, every object gets what its spec asks for, and nothing is left over.

use balsa_chaos_engine::properties::Check;
use balsa_kinds::meta::is_deleting;
use balsa_machinery::json::{int, items, text};
use serde_json::Value;

use super::require;
use crate::sim::controllers::history::{
    History, Objects, has_condition, has_ended, name, owners, phase, uid,
};
use crate::sim::controllers::process::BALANCER_ADDRESSES;

pub fn check(history: &History, check: &mut Check) {
    if history.ended_ms.is_some() {
        let flaws = flaws(&history.replay(|_, _| {}));
        require(check, flaws.is_empty(), || flaws.join("\n"));
    }
}

pub fn flaws(objects: &Objects) -> Vec<String> {
    objects.all().filter_map(|last| Some(format!("{last}, which {}", flaw(objects, &last.object)?))).collect()
}

fn flaw(objects: &Objects, object: &Value) -> Option<&'static str> {
    let kind = text(object, "/kind");
    if is_deleting(object) {
        return (!is_held(objects, object)).then_some("is never removed");
    }
    if owners(object).iter().any(|owner| objects.referred(owner).is_none()) {
        return Some("outlives its owner");
    }
    let (holds, otherwise) = match kind {
        "Deployment" | "ReplicaSet" | "StatefulSet" | "DaemonSet" => {
            (has_its_pods(objects, object), "has other pods than it wants")
        }
        "Job" => (has_condition(object, "Complete"), "does not complete"),
        "CronJob" => (items(object, "/status/active").is_empty(), "still lists a Job as active"),
        "Pod" if has_ended(object) => {
            (items(object, "/metadata/finalizers").is_empty(), "keeps its finalizer")
        }
        "Pod" => {
            let node = text(object, "/spec/nodeName");
            (node.is_empty() || objects.get(&format!("Node/{node}")).is_some(), "outlives its node")
        }
        "Node" => (
            object["spec"]["podCIDR"].is_string() && items(object, "/spec/taints").is_empty(),
            "has no network, or a taint",
        ),
        "PersistentVolumeClaim" => {
            let is_none_free = objects.of("PersistentVolume").all(|volume| phase(volume) != "Available");
            (phase(object) == "Bound" || is_none_free, "waits beside a free volume")
        }
        "PersistentVolume" => {
            let is_right = match objects.referred(&object["spec"]["claimRef"]) {
                Some(claim) => {
                    is_deleting(claim)
                        || (phase(object) == "Bound" && claim["spec"]["volumeName"] == name(object))
                }
                None => {
                    phase(object)
                        == if object["spec"]["claimRef"].is_null() { "Available" } else { "Released" }
                }
            };
            (is_right, "does not agree with its claim")
        }
        "Service" => return flaw_of_service(objects, object),
        _ => return None,
    };
    (!holds).then_some(otherwise)
}

/// A claim stays while a pod uses it, and an owner that is deleted in the foreground waits for that claim.
fn is_held(objects: &Objects, object: &Value) -> bool {
    let mut volumes =
        objects.of("Pod").filter(|pod| !is_deleting(pod)).flat_map(|pod| items(pod, "/spec/volumes"));
    volumes.any(|volume| volume["persistentVolumeClaim"]["claimName"] == name(object))
        || objects
            .of("PersistentVolumeClaim")
            .any(|claim| descends(objects, claim, object) && is_held(objects, claim))
}

fn has_its_pods(objects: &Objects, set: &Value) -> bool {
    let pods: Vec<_> =
        objects.of("Pod").filter(|pod| !has_ended(pod) && descends(objects, pod, set)).collect();
    let wanted = int(set, "/spec/replicas").unwrap_or(objects.of("Node").count() as i64);
    let reported = int(set, "/status/readyReplicas").or(int(set, "/status/numberReady")).unwrap_or(0);
    let version = text(set, "/spec/template/metadata/labels/version");
    (pods.len() as i64, reported) == (wanted, wanted)
        && pods
            .iter()
            .all(|pod| has_condition(pod, "Ready") && text(pod, "/metadata/labels/version") == version)
}

fn flaw_of_service(objects: &Objects, service: &Value) -> Option<&'static str> {
    let has_address = |service: &&Value| !items(service, "/status/loadBalancer/ingress").is_empty();
    if !has_address(&service) && objects.of("Service").filter(has_address).count() < BALANCER_ADDRESSES {
        return Some("waits beside a free address");
    }
    let slices = objects.of("EndpointSlice").filter(|slice| descends(objects, slice, service));
    let mut listed: Vec<_> =
        slices.flat_map(|slice| items(slice, "/endpoints")).map(|one| text(one, "/targetRef/name")).collect();
    listed.sort_unstable();
    let selected = objects
        .of("Pod")
        .filter(|pod| pod["metadata"]["labels"]["app"] == service["spec"]["selector"]["app"]);
    selected
        .filter(|pod| phase(pod) == "Running")
        .map(name)
        .ne(listed)
        .then_some("has other endpoints than pods")
}

fn descends(objects: &Objects, object: &Value, ancestor: &Value) -> bool {
    let mut owners = owners(object).iter().filter_map(|owner| objects.referred(owner));
    owners.any(|owner| uid(owner) == uid(ancestor) || descends(objects, owner, ancestor))
}
