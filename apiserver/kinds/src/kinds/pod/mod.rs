//! Pods, and the pod templates of everything that makes pods.
//!
//! [`defaults`] and [`validate`] work on a pod or on a template; [`update`] is what may change later, [`resize`] and
//! [`ephemeral`] what may change through subresources of their own.

mod annotations;
mod container;
mod container_status;
pub(super) mod defaults;
mod downward;
pub(super) mod ephemeral;
mod image;
mod mount;
mod overlap;
mod pod_level;
mod probe;
mod projection;
pub mod qos;
pub(super) mod resize;
pub(super) mod resources;
pub(super) mod scheduling;
mod security;
mod startup;
mod status;
mod sysctl;
mod update;
pub(super) mod validate;
mod volume;
pub(super) mod warnings;
mod windows;

pub use defaults::may_lack_defaults;
pub use status::set_condition;

use serde_json::{Value, json};

use super::Hooks;
use super::cursor::{Cursor, judge, judge_change};
use super::fields::mirror;
use crate::check::Errors;
use crate::walk::{child, int, items, set, text};

pub(super) const HOOKS: Hooks = Hooks {
    default: defaults::pod,
    prepare_create,
    prepare_update: pod_level::keep_if_absent,
    prepare_status: status::prepare,
    validate: |pod| judge(pod, validate::pod),
    validate_update: update::validate,
    validate_status: |new, old| {
        [update::validate_status(new, old), judge_change(new, old, status::validate)].concat()
    },
    fields,
    warnings: warnings::of_request,
    grace_seconds,
    ..Hooks::NONE
};

fn prepare_create(pod: &mut Value) {
    let class = qos::class(pod);
    set(pod, "status", json!({"phase": "Pending", "qosClass": class}));
    if !items(pod, "/spec/schedulingGates").is_empty() {
        let condition = json!({
        "type": "PodScheduled",
        "status": "False",
        "reason": "SchedulingGated",
        "message": "Scheduling is blocked due to non-empty scheduling gates",
        });
        let now = text(pod, "/metadata/creationTimestamp").to_owned();
        set_condition(pod, condition, &now);
    }
}

pub(super) fn finish_create(pod: &mut Value) {
    scheduling::merge_label_keys(pod);
    annotations::copy_app_armor(pod);
    if pod["spec"]["resources"].is_object() {
        pod_level::default(child(pod, "spec"));
        let class = qos::class(pod);
        set(child(pod, "status"), "qosClass", class);
    }
}

/// Checks the annotations of a pod after a binding has added its own.
pub fn validate_annotation_change(new: &Value, old: &Value) -> Errors {
    let meanings = judge_change(new, old, |pod, _| {
        annotations::validate(pod.at("metadata.annotations"), pod.at("spec"))
    });
    [update::protected_annotations(new, old), meanings].concat()
}

/// Rules that a pod outgrows: it is bound, debugged and annotated later.
pub(super) fn validate_create(pod: Cursor) {
    let spec = pod.at("spec");
    spec.forbid_all(&["ephemeralContainers"], "cannot be set on create");
    if !spec.at("schedulingGates").is_empty() {
        spec.forbid_all(&["nodeName"], "cannot be set until all schedulingGates have been cleared");
    }
    annotations::match_fields(pod.at("metadata.annotations"), spec);
}

fn fields(pod: &Value) -> Vec<(&'static str, String)> {
    let host_network = pod.pointer("/spec/hostNetwork").and_then(Value::as_bool).unwrap_or(false);
    let addresses: Vec<&str> = items(pod, "/status/podIPs").iter().map(|ip| text(ip, "/ip")).collect();
    vec![
        mirror(pod, "spec.nodeName", "/spec/nodeName"),
        mirror(pod, "spec.restartPolicy", "/spec/restartPolicy"),
        mirror(pod, "spec.schedulerName", "/spec/schedulerName"),
        mirror(pod, "spec.serviceAccountName", "/spec/serviceAccountName"),
        ("spec.hostNetwork", host_network.to_string()),
        mirror(pod, "status.phase", "/status/phase"),
        mirror(pod, "status.podIP", "/status/podIP"),
        ("status.podIPs", addresses.join(",")),
        mirror(pod, "status.nominatedNodeName", "/status/nominatedNodeName"),
    ]
}

/// The pod's own grace unless the client says otherwise; none where nothing runs.
fn grace_seconds(pod: &Value, asked: Option<i64>) -> i64 {
    let own = int(pod, "/spec/terminationGracePeriodSeconds");
    let period = asked.or(own).unwrap_or(0);
    let unscheduled = text(pod, "/spec/nodeName").is_empty();
    let finished = matches!(text(pod, "/status/phase"), "Succeeded" | "Failed");
    match period {
        _ if unscheduled || finished => 0,
        // A negative period in an old pod means "now, but tell the node".
        negative if negative < 0 => 1,
        period => period,
    }
}
