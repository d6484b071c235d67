//! PersistentVolumeClaims, and the templates from which they are made.

use balsa_machinery::{Quantity, names};
use balsa_schema::error::FieldError;
use serde_json::{Value, json};

use crate::check::IMMUTABLE;
use crate::kinds::amounts::to_thousandths;
use crate::kinds::cursor::{Cursor, judge, judge_change};
use crate::kinds::{Hooks, resource_names, selector};
use crate::walk::{child, each_mut, keep, remove, set, set_absent, text};

/// The older way to name a class.
const CLASS_ANNOTATION: &str = "volume.beta.kubernetes.io/storage-class";
const RESIZE_STATES: &[&str] = &[
    "ControllerResizeInProgress",
    "ControllerResizeInfeasible",
    "NodeResizeInProgress",
    "NodeResizeInfeasible",
    "NodeResizePending",
];

const MODES: &[&str] = &["ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"];
const SOURCES: [&str; 2] = ["dataSource", "dataSourceRef"];

pub(in crate::kinds) const HOOKS: Hooks = Hooks {
    default,
    prepare_create: |claim| {
        set(claim, "status", json!({"phase": "Pending"}));
        mirror_sources(child(claim, "spec"), &Value::Null);
    },
    prepare_update: |new, old| {
        if SOURCES.iter().any(|field| new["spec"][field] != old["spec"][field]) {
            mirror_sources(child(new, "spec"), &old["spec"]);
        }
    },
    warnings: |claim| {
        let warning = "spec.dataSourceRef is dropped: the feature gate CrossNamespaceVolumeDataSource is off";
        names::complain_if(!text(claim, "/spec/dataSourceRef/namespace").is_empty(), warning)
    },
    validate: |claim| judge(claim, |claim| spec(claim.at("spec"))),
    validate_update: |new, old| judge(new, |new| update(new, old)),
    validate_status: |new, old| judge_change(new, old, |new, _| status(new.at("status"))),
    ..Hooks::NONE
};

/// Takes a claim, or a template for claims in a StatefulSet.
pub(in crate::kinds) fn default(claim: &mut Value) {
    default_spec(child(claim, "spec"));
    set_absent(child(claim, "status"), "phase", "Pending");
    to_thousandths(claim, &["status.capacity", "status.allocatedResources"]);
}

pub(in crate::kinds) fn default_spec(spec: &mut Value) {
    set_absent(spec, "volumeMode", "Filesystem");
    to_thousandths(spec, &["resources.requests", "resources.limits"]);
}

/// The two fields say the same. The older one knows only claims and snapshots, and drops anything else (KEP-1495).
/// Sources in other namespaces are alpha, and dropped too. `before` is the stored spec, or null.
fn mirror_sources(spec: &mut Value, before: &Value) {
    if !text(spec, "/dataSourceRef/namespace").is_empty() && before["dataSourceRef"].is_null() {
        remove(spec, "dataSourceRef");
    }
    match SOURCES.map(|field| spec.get(field).cloned()) {
        [Some(source), None] => {
            let kind = (text(&source, "/apiGroup"), text(&source, "/kind"));
            let is_known =
                matches!(kind, ("", "PersistentVolumeClaim") | ("snapshot.storage.k8s.io", "VolumeSnapshot"));
            if is_known || SOURCES.iter().any(|field| !before[field].is_null()) {
                set(spec, "dataSourceRef", source);
            } else {
                remove(spec, "dataSource");
            }
        }
        [None, Some(mut source)] if text(&source, "/namespace").is_empty() => {
            remove(&mut source, "namespace");
            set(spec, "dataSource", source);
        }
        _ => {}
    }
}

pub(in crate::kinds) fn spec(spec: Cursor) {
    spec.at("accessModes").required_because("at least 1 access mode is required");
    access_modes(spec.at("accessModes"));
    spec.at("selector").check(selector::validate);
    let size = spec.at("resources[storage]").holding(spec.at("resources.requests.storage").value);
    if !size.is_set() {
        size.missing("");
    }
    size.positive_amount("must be greater than zero");
    spec.at("storageClassName").optional_name(names::dns_subdomain);
    spec.at("volumeMode").optional_one_of(&["Block", "Filesystem"]);
    SOURCES.iter().for_each(|field| spec.at(field).if_set(data_source));
    let namespace = spec.at("dataSourceRef.namespace");
    namespace.optional_name(names::dns_label);
    if !namespace.is_empty() && spec.has("dataSource") {
        spec.invalid_as(json!({}), "may not be specified when dataSourceRef.namespace is specified");
    } else if let [Some(one), Some(other)] = SOURCES.map(|field| spec.get(field))
        && ["apiGroup", "kind", "name"].iter().any(|field| one.value[field] != other.value[field])
    {
        spec.invalid_as(json!({}), "must match dataSourceRef");
    }
    spec.at("volumeAttributesClassName").optional_name(names::dns_subdomain);
}

pub(super) fn access_modes(modes: Cursor) {
    modes.items().for_each(|mode| modes.holding(mode.value).one_of(MODES));
    let has = |wanted: &str| modes.items().any(|mode| mode.text() == wanted);
    if has("ReadWriteOncePod") && MODES.iter().filter(|mode| has(mode)).count() > 1 {
        modes.forbidden("may not use ReadWriteOncePod with other access modes");
    }
}

fn data_source(source: Cursor) {
    source.require_all(&["name", "kind"]);
    let (group, kind) = (source.at("apiGroup"), source.text_of("kind"));
    group.optional_name(names::dns_subdomain);
    if group.is_empty() && kind != "PersistentVolumeClaim" {
        source.invalid_as(kind, "must be 'PersistentVolumeClaim' when referencing the default apiGroup");
    }
}

/// The volume and the class can be named once. A bound claim can also change its size and its attributes.
fn update(new: Cursor, old: &Value) {
    let (spec, old) = (new.at("spec"), new.holding(old));
    let (mut masked, before) = (spec.value.clone(), old.at("spec"));
    if before.at("volumeName").is_empty() {
        keep(&mut masked, before.value, "volumeName");
    }
    if names_class(new, old) {
        keep(&mut masked, before.value, "storageClassName");
    }
    if old.at("status.phase").text() == "Bound" {
        keep(&mut masked, before.value, "volumeAttributesClassName");
        each_mut(&mut masked, "resources.requests", &mut |requests| {
            keep(requests, &before.value["resources"]["requests"], "storage")
        });
    }
    if masked != *before.value {
        let detail = "spec is immutable after creation except resources.requests and volumeAttributesClassName \
                      for bound claims";
        spec.forbidden(detail);
    }
    new.at("volumeMode").holding(&spec.value["volumeMode"]).unchanged(&before.value["volumeMode"]);
    // An expansion that failed can be taken back, but not down to the size that the volume has.
    let [size, former] = [&spec, &before].map(|spec| spec.at("resources.requests.storage"));
    let bytes = |amount: Cursor| amount.quantity().unwrap_or(Quantity::from_units(0));
    if bytes(size) < bytes(former) && bytes(size) <= bytes(old.at("status.capacity.storage")) {
        size.forbidden("field can not be less than status.capacity");
    }
    let [class, former] = [&spec, &before].map(|spec| spec.at("volumeAttributesClassName"));
    if class.is_empty() && class.value != former.value && old.has("status.currentVolumeAttributesClassName") {
        let to = if class.is_set() { "empty string" } else { "nil" };
        class.forbidden(&format!(
            "update to {to} is forbidden when status.currentVolumeAttributesClassName is not nil"
        ));
    }
}

/// Whether the change may set `storageClassName`. The annotation is immutable, but its value may move to that field.
fn names_class(new: Cursor, old: Cursor) -> bool {
    let [now, before] =
        [new.value, old.value].map(|claim| &claim["metadata"]["annotations"][CLASS_ANNOTATION]);
    let class = &new.value["spec"]["storageClassName"];
    let may_name = !old.has("spec.storageClassName") && (before.is_null() || before == class);
    let is_moved = may_name && now.is_null();
    let [now, before] = [now, before].map(|annotation| annotation.as_str().unwrap_or_default());
    if now != before && !is_moved {
        new.report(FieldError::invalid(format!("metadata.annotations.{CLASS_ANNOTATION}"), now, IMMUTABLE));
    }
    may_name
}

fn status(status: Cursor) {
    let (states, allocated) = (status.at("allocatedResourceStatuses"), status.at("allocatedResources"));
    status.at("capacity").entries().for_each(|(_, amount)| size(amount));
    for (name, state) in states.entries() {
        resource(states, name);
        if !RESIZE_STATES.contains(&state.text()) {
            states.report(FieldError::not_supported(states.path(), name, RESIZE_STATES));
        }
    }
    for (name, amount) in allocated.entries() {
        if allocated.passes(|list| resource(list, name)) {
            size(amount);
        }
    }
}

fn resource(list: Cursor, name: &str) {
    list.name_as(name, names::qualified);
    if names::qualified(name).is_empty() && resource_names::is_native(name) {
        list.holding(&name.into()).one_of(&["storage"]);
    }
}

fn size(amount: Cursor) {
    if let Some(negative) = amount.quantity().filter(|amount| amount.is_negative()) {
        amount.invalid_as(negative.value(), "must be a valid resource quantity");
    }
}
