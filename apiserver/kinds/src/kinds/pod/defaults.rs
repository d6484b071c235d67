//! Defaults of a pod and of a pod template. Source: core/v1 defaulting of API level 1.37.

use serde_json::{Map, Value, json};

use super::super::amounts::to_thousandths;
use super::super::default_rules::Constant::*;
use super::super::default_rules::{Rule, fill};
use super::super::storage::{claim, source};
use super::image::pull_policy;
use super::{annotations, status};
use crate::walk::{child, each_mut, flag, set, set_absent, text};

const CONTAINER_LISTS: &[&str] = &["initContainers[]", "containers[]", "ephemeralContainers[]"];
const PROBES: &[&str] = &["livenessProbe", "readinessProbe", "startupProbe"];

const SPEC: &[Rule] = &[
    Rule("", "dnsPolicy", Text("ClusterFirst")),
    Rule("", "restartPolicy", Text("Always")),
    Rule("", "terminationGracePeriodSeconds", Number(30)),
    Rule("", "schedulerName", Text("default-scheduler")),
    Rule("", "securityContext", Object),
    Rule("volumes[].secret", "defaultMode", Number(420)),
    Rule("volumes[].configMap", "defaultMode", Number(420)),
    Rule("volumes[].downwardAPI", "defaultMode", Number(420)),
    Rule("volumes[].downwardAPI.items[].fieldRef", "apiVersion", Text("v1")),
    Rule("volumes[].downwardAPI.items[].resourceFieldRef", "divisor", Text("0")),
    Rule("volumes[].projected", "defaultMode", Number(420)),
    Rule("volumes[].projected.sources[].serviceAccountToken", "expirationSeconds", Number(3600)),
    Rule("volumes[].projected.sources[].downwardAPI.items[].fieldRef", "apiVersion", Text("v1")),
    Rule("volumes[].projected.sources[].downwardAPI.items[].resourceFieldRef", "divisor", Text("0")),
];

const CONTAINER: &[Rule] = &[
    Rule("", "terminationMessagePath", Text("/dev/termination-log")),
    Rule("", "terminationMessagePolicy", Text("File")),
    Rule("", "resources", Object),
    Rule("ports[]", "protocol", Text("TCP")),
    Rule("env[].valueFrom.fieldRef", "apiVersion", Text("v1")),
    Rule("env[].valueFrom.resourceFieldRef", "divisor", Text("0")),
    Rule("lifecycle.postStart.httpGet", "path", Text("/")),
    Rule("lifecycle.postStart.httpGet", "scheme", Text("HTTP")),
    Rule("lifecycle.preStop.httpGet", "path", Text("/")),
    Rule("lifecycle.preStop.httpGet", "scheme", Text("HTTP")),
];

const PROBE: &[Rule] = &[
    Rule("", "timeoutSeconds", Number(1)),
    Rule("", "periodSeconds", Number(10)),
    Rule("", "successThreshold", Number(1)),
    Rule("", "failureThreshold", Number(3)),
    Rule("httpGet", "path", Text("/")),
    Rule("httpGet", "scheme", Text("HTTP")),
    Rule("grpc", "service", Text("")),
];

/// A pod: what templates get, and what only a pod itself gets.
pub(super) fn pod(pod: &mut Value) {
    template(pod);
    each_mut(pod, "status", &mut status::default);
    let spec = child(pod, "spec");
    set_absent(spec, "enableServiceLinks", true);
    if spec["terminationGracePeriodSeconds"].as_i64().is_some_and(|seconds| seconds < 0) {
        set(spec, "terminationGracePeriodSeconds", 1);
    }
    let host_network = flag(spec, "/hostNetwork");
    for list in &CONTAINER_LISTS[..2] {
        each_mut(spec, list, &mut |container| {
            requests_from_limits(container);
            if host_network {
                each_mut(container, "ports[]", &mut host_port_is_container_port);
            }
        });
    }
}

/// The `template` of a controller, at a place such as `/spec/template`.
pub(in super::super) fn template(template: &mut Value) {
    annotations::drop_init_containers(template);
    spec(child(template, "spec"));
}

fn spec(spec: &mut Value) {
    each_mut(spec, "volumes[]", &mut volume);
    fill(spec, SPEC);
    to_thousandths(spec, &["resources.limits", "resources.requests", "overhead"]);
    service_account(spec);
    for list in CONTAINER_LISTS {
        each_mut(spec, list, &mut container);
    }
}

fn container(container: &mut Value) {
    fill(container, CONTAINER);
    to_thousandths(container, &["resources.limits", "resources.requests"]);
    if container["imagePullPolicy"].is_null() {
        let policy = pull_policy(text(container, "/image"));
        set(container, "imagePullPolicy", policy);
    }
    for probe in PROBES {
        each_mut(container, probe, &mut |probe| fill(probe, PROBE));
    }
}

/// The old name of the field is still read, and served beside the new one.
fn service_account(spec: &mut Value) {
    let name = match text(spec, "/serviceAccountName") {
        "" => text(spec, "/serviceAccount"),
        name => name,
    };
    if !name.is_empty() {
        let name = name.to_owned();
        set(spec, "serviceAccountName", name.as_str());
        set(spec, "serviceAccount", name);
    }
}

/// Earlier releases stored some volume sources without their defaults. A workload with one of them gets these when it is
/// read: else a Deployment would not recognize the template of the ReplicaSet that it has just made.
/// The same holds for pod-level resources, and for the kinds that got new defaults in Kubernetes 1.37.
pub fn may_lack_defaults(workload: &Value) -> bool {
    let pod = if workload["kind"] == "Pod" { workload } else { &workload["spec"]["template"] };
    if pod["spec"]["resources"].is_object() || matches!(text(workload, "/kind"), "StatefulSet" | "CSIDriver")
    {
        return true;
    }
    let mut volumes = workload["spec"]["template"]["spec"]["volumes"].as_array().into_iter().flatten();
    volumes
        .any(|volume| ["image", "rbd", "azureDisk", "scaleIO"].iter().any(|kind| volume.get(kind).is_some()))
}

fn volume(volume: &mut Value) {
    fill(volume, source::DEFAULTS);
    each_mut(volume, "ephemeral.volumeClaimTemplate.spec", &mut claim::default_spec);
    each_mut(volume, "image", &mut |image| {
        let policy = pull_policy(text(image, "/reference"));
        set_absent(image, "pullPolicy", policy);
    });
    if volume.as_object().is_some_and(|map| map.keys().all(|key| key == "name")) {
        set(volume, "emptyDir", json!({}));
    }
}

fn host_port_is_container_port(port: &mut Value) {
    if let Some(number) = port.get("containerPort").cloned() {
        set_absent(port, "hostPort", number);
    }
}

fn requests_from_limits(container: &mut Value) {
    let Some(limits) = container.pointer("/resources/limits").and_then(Value::as_object).cloned() else {
        return;
    };
    if limits.is_empty() {
        return;
    }
    let resources = &mut container["resources"];
    set_absent(resources, "requests", Value::Object(Map::new()));
    for (name, quantity) in limits {
        set_absent(&mut resources["requests"], &name, quantity);
    }
}
