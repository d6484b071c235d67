//! Annotations of pods and templates that have a meaning: seccomp and AppArmor profiles, the mirror mark, the deletion cost.

use std::collections::BTreeSet;

use balsa_machinery::names;
use serde_json::{Value, json};

use super::{container, scheduling, security};
use crate::kinds::cursor::{Cursor, judge};
use crate::walk::{child, each_mut, remove, set, text};

pub(super) const MIRROR: &str = "kubernetes.io/config.mirror";
const TOLERATIONS: &str = "scheduler.alpha.kubernetes.io/tolerations";
const DELETION_COST: &str = "controller.kubernetes.io/pod-deletion-cost";
pub(super) const POD_SECCOMP: &str = "seccomp.security.alpha.kubernetes.io/pod";
/// The name of a container follows these two.
pub(super) const SECCOMP: &str = "container.seccomp.security.alpha.kubernetes.io/";
pub(super) const APP_ARMOR: &str = "container.apparmor.security.beta.kubernetes.io/";

/// These held init containers before the field existed. Old nodes would still run them.
const INIT_CONTAINERS: [&str; 4] = [
    "pod.alpha.kubernetes.io/init-containers",
    "pod.alpha.kubernetes.io/init-container-statuses",
    "pod.beta.kubernetes.io/init-containers",
    "pod.beta.kubernetes.io/init-container-statuses",
];

/// Takes a pod or a template.
pub(super) fn drop_init_containers(pod: &mut Value) {
    each_mut(pod, "metadata.annotations", &mut |all| {
        INIT_CONTAINERS.iter().for_each(|key| drop(remove(all, key)))
    });
}

/// Copies each AppArmor annotation of a new pod to its container's field, which newer nodes and policies read.
pub(super) fn copy_app_armor(pod: &mut Value) {
    if pod["spec"]["os"]["name"] == "windows" {
        return;
    }
    let (annotations, of_pod) =
        (pod["metadata"]["annotations"].clone(), pod["spec"]["securityContext"]["appArmorProfile"].clone());
    for list in ["spec.containers[]", "spec.initContainers[]"] {
        each_mut(pod, list, &mut |container| {
            let annotation = annotations[format!("{APP_ARMOR}{}", text(container, "/name"))].as_str();
            if let Some(profile) = annotation.and_then(profile_of)
                && profile != of_pod
                && container["securityContext"]["appArmorProfile"].is_null()
                && judge(&profile, security::app_armor).is_empty()
            {
                set(child(container, "securityContext"), "appArmorProfile", profile);
            }
        });
    }
}

/// Returns the value of the field that says the same as an annotation.
pub(super) fn profile_of(annotation: &str) -> Option<Value> {
    match annotation {
        "unconfined" => Some(json!({"type": "Unconfined"})),
        "runtime/default" => Some(json!({"type": "RuntimeDefault"})),
        other => other
            .strip_prefix("localhost/")
            .map(|name| json!({"type": "Localhost", "localhostProfile": name})),
    }
}

pub(super) fn validate(annotations: Cursor, spec: Cursor) {
    let mut containers = BTreeSet::new();
    if annotations.entries().any(|(key, _)| key.starts_with(APP_ARMOR)) {
        container::visit(spec, |container| containers.extend([container.text_of("name").to_owned()]));
    }
    for (key, annotation) in annotations.entries() {
        let value = annotation.text();
        if key == MIRROR && spec.at("nodeName").is_empty() {
            annotation.invalid("must set spec.nodeName if mirror pod annotation is set");
        } else if key == DELETION_COST && !is_cost(value) {
            annotation.invalid("must be a 32bit integer");
        } else if key == TOLERATIONS && !value.is_empty() {
            match serde_json::from_str(value).map(Value::Array) {
                Ok(list) => annotations.at(key).holding(&list).items().for_each(scheduling::toleration),
                Err(error) => annotations.invalid_as(key, error.to_string()),
            }
        } else if key == POD_SECCOMP || key.starts_with(SECCOMP) {
            seccomp(annotations.at(key), value);
        } else if let Some(name) = key.strip_prefix(APP_ARMOR) {
            if !containers.contains(name) {
                annotation.invalid_as(name, "container not found");
            }
            if !value.is_empty() && profile_of(value).is_none() {
                annotation.invalid(format!("invalid AppArmor profile name: {value:?}"));
            }
        }
    }
}

fn is_cost(text: &str) -> bool {
    text == "0" || !text.starts_with(['+', '0']) && text.parse::<i32>().is_ok()
}

fn seccomp(place: Cursor, profile: &str) {
    match profile.strip_prefix("localhost/") {
        Some(path) => place.name_as(path, names::descending_path),
        None if matches!(profile, "runtime/default" | "docker/default" | "unconfined") => {}
        None => place.invalid_as(profile, "must be a valid seccomp profile"),
    }
}

/// A profile that is given both as an annotation and as a field must be the same.
pub(super) fn match_fields(annotations: Cursor, spec: Cursor) {
    if annotations.is_empty() {
        return;
    }
    agree(annotations.key(POD_SECCOMP), spec.at("securityContext.seccompProfile"), "seccomp");
    container::visit(spec, |container| {
        let name = container.text_of("name");
        agree(
            annotations.key(&format!("{SECCOMP}{name}")),
            container.at("securityContext.seccompProfile"),
            "seccomp",
        );
        let own = container.at("securityContext.appArmorProfile");
        let effective =
            if own.is_set() { own } else { own.holding(&spec.value["securityContext"]["appArmorProfile"]) };
        if spec.at("os.name").text() != "windows" {
            agree(annotations.key(&format!("{APP_ARMOR}{name}")), effective, "apparmor");
        }
    });
}

fn agree(annotation: Cursor, field: Cursor, word: &str) {
    if !annotation.is_set() || !security::PROFILE_TYPES.contains(&field.text_of("type")) {
        return;
    }
    let is_old_default = word == "seccomp" && annotation.text() == "docker/default";
    let annotated =
        profile_of(if is_old_default { "runtime/default" } else { annotation.text() }).unwrap_or_default();
    if annotated["type"] != field.value["type"] {
        field.at("type").forbidden(&format!("{word} type in annotation and field must match"));
    } else if annotated["type"] == "Localhost"
        && annotated["localhostProfile"] != field.value["localhostProfile"]
    {
        field.at("localhostProfile").forbidden(&format!("{word} profile in annotation and field must match"));
    }
}
