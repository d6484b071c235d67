//! What every kind shares: status and spec are written apart, generations count, metadata is well-formed.

use std::collections::{BTreeMap, BTreeSet};

use balsa_machinery::names;
use balsa_schema::error::FieldError;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::cursor::Cursor;
use super::{Custom, Kind, Part};
use crate::check::{Errors, as_prefix, immutable, ratchet, value_named};
use crate::metadata_rules::{annotations, labels, validate_common_metadata};
use crate::walk::{entries, int, items, keep, remove, set, set_absent, text};

/// Groups whose finalizers need no prefix. The same holds for custom resources and Events.
const ANY_FINALIZERS: &[&str] = &[
    "admissionregistration.k8s.io",
    "apiextensions.k8s.io",
    "apiregistration.k8s.io",
    "coordination.k8s.io",
    "node.k8s.io",
    "policy",
];
/// Resources whose `generateName` need only start a path segment in an update. The same holds for custom resources.
const ANY_PREFIX_IN_UPDATES: &[&str] = &[
    "cronjobs",
    "csidrivers",
    "customresourcedefinitions",
    "daemonsets",
    "deployments",
    "devicetaintrules",
    "events",
    "horizontalpodautoscalers",
    "leasecandidates",
    "leases",
    "networkpolicies",
    "podcertificaterequests",
    "poddisruptionbudgets",
    "podgroups",
    "podtemplates",
    "priorityclasses",
    "replicasets",
    "resourcepoolstatusrequests",
    "replicationcontrollers",
    "resourcequotas",
    "resourceslices",
    "servicecidrs",
    "services",
    "statefulsets",
    "storageversions",
    "workloads",
];
const REVISION: &str = "deployment.kubernetes.io/revision";

/// Needs `metadata.name` and `metadata.uid` set.
pub(super) fn prepare_create(kind: &Kind, object: &mut Value) {
    if kind.custom.is_some() {
        Custom::prepare_create(kind, object);
    } else if kind.traits.status && !kind.traits.status_on_create {
        set(object, "status", json!({}));
    }
    (kind.hooks.prepare_create)(object);
    // Upstream counts the generations of a CSIDriver from its first change.
    if kind.traits.generation && !kind.is("storage.k8s.io", "csidrivers") {
        set_generation(object, Some(1));
    }
}

pub(super) fn prepare_update(kind: &Kind, new: &mut Value, old: &Value) {
    if kind.traits.status {
        keep(new, old, "status");
    }
    // Upstream counts a change of an EndpointSlice even if the hook drops it.
    if kind.is("discovery.k8s.io", "endpointslices") {
        count_generation(kind, new, old);
        return (kind.hooks.prepare_update)(new, old);
    }
    (kind.hooks.prepare_update)(new, old);
    count_generation(kind, new, old);
}

/// All but the part is what it was.
pub(super) fn prepare_part(kind: &Kind, part: &Part, new: &mut Value, old: &Value, now: Timestamp) {
    let managers = remove(&mut new["metadata"], "managedFields");
    (part.prepare)(new, old, now);
    match managers {
        Some(managers) => set(&mut new["metadata"], "managedFields", managers),
        None => drop(remove(&mut new["metadata"], "managedFields")),
    }
    count_generation(kind, new, old);
}

fn count_generation(kind: &Kind, new: &mut Value, old: &Value) {
    let before = int(old, "/metadata/generation");
    let grown = kind.traits.generation && is_new_generation(kind, new, old);
    set_generation(new, if grown { Some(before.unwrap_or(0).saturating_add(1)) } else { before });
}

fn is_new_generation(kind: &Kind, new: &Value, old: &Value) -> bool {
    let is_changed = differs(new, old, kind.traits.status || kind.custom.is_none());
    match (&*kind.group, &*kind.plural) {
        // The controller copies annotations to ReplicaSets. It writes the revision itself.
        ("apps", "deployments") => {
            let copied = |object| {
                entries(object, "/metadata/annotations")
                    .filter(|(key, _)| *key != REVISION)
                    .collect::<BTreeMap<_, _>>()
            };
            is_changed || copied(new) != copied(old)
        }
        ("discovery.k8s.io", "endpointslices") => {
            is_changed || new["metadata"]["labels"] != old["metadata"]["labels"]
        }
        ("scheduling.k8s.io", "priorityclasses") => false,
        _ => is_changed,
    }
}

/// All but metadata and status is what it was. The hook of each kind takes back the metadata that must stay.
pub(super) fn prepare_status(kind: &Kind, new: &mut Value, old: &Value) {
    let mine = |key: &str| matches!(key, "apiVersion" | "kind" | "metadata" | "status");
    if let Some(map) = new.as_object_mut() {
        map.retain(|key, member| mine(key) || old.get(key) == Some(member));
    }
    for (key, member) in old.as_object().into_iter().flatten().filter(|(key, _)| !mine(key)) {
        if new.get(key).is_none() {
            set(new, key, member.clone());
        }
    }
    // Only a ResourcePoolStatusRequest can be without a status.
    if kind.custom.is_none() && !kind.is("resource.k8s.io", "resourcepoolstatusrequests") {
        set_absent(new, "status", json!({}));
    }
    if kind.custom.is_some() {
        Custom::prepare_status(new, old);
    } else if kind.is("", "pods") {
        keep(&mut new["metadata"], &old["metadata"], "deletionTimestamp");
    }
    (kind.hooks.prepare_status)(new, old);
    set_generation(new, int(old, "/metadata/generation"));
}

/// The `prepare_status` hook of kinds whose status writers may not change metadata either.
pub(super) fn keep_metadata(new: &mut Value, old: &Value) {
    for member in ["labels", "annotations", "finalizers", "ownerReferences", "deletionTimestamp"] {
        keep(&mut new["metadata"], &old["metadata"], member);
    }
}

fn set_generation(object: &mut Value, generation: Option<i64>) {
    let Some(metadata) = object.get_mut("metadata") else { return };
    match generation {
        Some(generation) => set(metadata, "generation", generation),
        None => {
            remove(metadata, "generation");
        }
    }
}

/// Anything but metadata changed, and the status if it is written apart.
fn differs(new: &Value, old: &Value, has_status: bool) -> bool {
    let counted = |key: &str| match key {
        "apiVersion" | "kind" | "metadata" => false,
        key => key != "status" || !has_status,
    };
    let misses = |one: &Value, other: &Value| {
        entries(one, "").any(|(key, member)| counted(key) && other.get(key) != Some(member))
    };
    misses(new, old) || misses(old, new)
}

/// Names, labels, annotations, owners and finalizers of an object that is about to be stored.
pub fn validate_metadata(kind: &Kind, object: &Value) -> Errors {
    let takes_any_prefix =
        kind.is("", "replicationcontrollers") || kind.is("resource.k8s.io", "deviceclasses");
    metadata_errors(kind, object, takes_any_prefix)
}

fn metadata_errors(kind: &Kind, object: &Value, takes_any_prefix: bool) -> Errors {
    let mut errors = Vec::new();
    validate_name(kind, object, takes_any_prefix, &mut errors);
    validate_namespace(kind, object, &mut errors);
    let needs_prefix =
        kind.custom.is_none() && !kind.is("", "events") && !ANY_FINALIZERS.contains(&&*kind.group);
    validate_common_metadata(object, needs_prefix, &mut errors);
    errors
}

fn validate_name(kind: &Kind, object: &Value, takes_any_prefix: bool, errors: &mut Errors) {
    let (name, prefix) = (text(object, "/metadata/name"), text(object, "/metadata/generateName"));
    if !prefix.is_empty() {
        // Some kinds take any path segment as a name. Dots alone are none, but can start one, except in RBAC.
        let whole = format!("{prefix}a");
        let is_dots = matches!(prefix, "." | "..") && kind.group != "rbac.authorization.k8s.io";
        let mut complaints = match takes_any_prefix {
            true => Vec::new(),
            false => as_prefix(if is_dots { &whole } else { prefix }, kind.hooks.name),
        };
        if complaints.is_empty() {
            complaints = names::path_segment(&whole);
        }
        errors.extend(
            complaints.into_iter().map(|why| FieldError::invalid("metadata.generateName", prefix, why)),
        );
    }
    if name.is_empty() {
        errors.push(FieldError::required("metadata.name", "name or generateName is required"));
    } else {
        value_named(name, "metadata.name", kind.hooks.name, errors);
    }
}

fn validate_namespace(kind: &Kind, object: &Value, errors: &mut Errors) {
    let namespace = text(object, "/metadata/namespace");
    match (kind.namespaced, namespace) {
        (true, "") => errors.push(FieldError::required("metadata.namespace", "")),
        (true, namespace) => value_named(namespace, "metadata.namespace", names::dns_label, errors),
        (false, "") => {}
        (false, _) => errors.push(FieldError::forbidden("metadata.namespace", "not allowed on this type")),
    }
}

/// The metadata of a template for claims holds only labels and annotations.
pub(super) fn template_metadata(metadata: Cursor) {
    metadata.at("annotations").check(annotations);
    metadata.at("labels").check(|map, path, errors| labels(map, "", path, errors));
    for (name, _) in metadata.entries().filter(|(name, _)| !matches!(*name, "labels" | "annotations")) {
        metadata.forbid_all(&[name], "cannot be set");
    }
}

/// Runs the hooks that judge an update. The stored object may be older than a rule or a default, so a refusal is checked
/// again: against that object with today's defaults, and without the errors that it has itself.
pub(super) fn validate_change(kind: &Kind, new: &Value, old: &Value) -> Errors {
    let of_change = (kind.hooks.validate_update)(new, old);
    if kind.traits.ratchets {
        return of_change;
    }
    let mut errors = (kind.hooks.validate)(new);
    if errors.is_empty() && of_change.is_empty() {
        return errors;
    }
    let mut old = old.clone();
    (kind.hooks.default)(&mut old);
    ratchet(&mut errors, &(kind.hooks.validate)(&old));
    if !of_change.is_empty() {
        errors.extend((kind.hooks.validate_update)(new, &old));
    }
    errors
}

/// `(new, old)`: identity never changes, and a deletion that began takes no new finalizers.
pub(super) fn validate_metadata_update(kind: &Kind, new: &Value, old: &Value, is_status: bool) -> Errors {
    let takes_any_prefix = match is_status {
        true => {
            !kind.is("storage.k8s.io", "volumeattachments")
                && !kind.is("certificates.k8s.io", "certificatesigningrequests")
        }
        false => kind.custom.is_some() || ANY_PREFIX_IN_UPDATES.contains(&&*kind.plural),
    };
    let mut errors =
        if takes_any_prefix { metadata_errors(kind, new, true) } else { validate_metadata(kind, new) };
    if is_status && kind.is("batch", "cronjobs") {
        errors.retain(|error| !error.field.starts_with("metadata.finalizers["));
    }
    if !errors.is_empty() {
        ratchet(&mut errors, &validate_metadata(kind, old));
    }
    for pointer in ["/metadata/name", "/metadata/namespace", "/metadata/uid", "/metadata/creationTimestamp"] {
        immutable(new, old, pointer, &mut errors);
    }
    if old["metadata"]["deletionTimestamp"].is_string() {
        new_finalizers(new, old, &mut errors);
    }
    errors
}

fn new_finalizers(new: &Value, old: &Value, errors: &mut Errors) {
    let finalizers = |object| items(object, "/metadata/finalizers").iter().filter_map(Value::as_str);
    let before: BTreeSet<&str> = finalizers(old).collect();
    let added: Vec<&str> = finalizers(new).filter(|finalizer| !before.contains(finalizer)).collect();
    if !added.is_empty() {
        let quoted: Vec<String> = added.iter().map(|name| format!("\"{name}\"")).collect();
        let detail = format!(
            "no new finalizers can be added if the object is being deleted, found new finalizers []string{{{}}}",
            quoted.join(", ")
        );
        errors.push(FieldError::forbidden("metadata.finalizers", detail));
    }
}
