//! PersistentVolumeClaims, and the templates from which they are made.

use serde_json::{Value, json};

use crate::kinds::amounts::to_thousandths;
use crate::kinds::cursor::{Cursor, judge};
use crate::kinds::default_rules::{Constant::*, Rule, fill};
use crate::kinds::walk::{child, keep, remove, set, text};
use crate::kinds::{Hooks, names, selector};

const MODES: &[&str] = &["ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"];
const SOURCES: [&str; 2] = ["dataSource", "dataSourceRef"];

pub(in crate::kinds) const HOOKS: Hooks = Hooks {
    default: |claim| {
        fill(claim, &[Rule("spec", "volumeMode", Text("Filesystem"))]);
        to_thousandths(claim, &["spec.resources.requests", "spec.resources.limits", "status.capacity"]);
    },
    prepare_create: |claim| {
        set(claim, "status", json!({"phase": "Pending"}));
        mirror_sources(child(claim, "spec"));
    },
    prepare_update: |new, old| {
        if SOURCES.iter().any(|field| new["spec"][field] != old["spec"][field]) {
            mirror_sources(child(new, "spec"));
        }
    },
    validate: |claim| judge(claim, |claim| spec(claim.at("spec"))),
    validate_update: |new, old| judge(new, |new| update(new, old)),
    ..Hooks::NONE
};

/// The two fields say the same. The older one knows only claims and snapshots, and drops anything else (KEP-1495).
fn mirror_sources(spec: &mut Value) {
    match SOURCES.map(|field| spec.get(field).cloned()) {
        [Some(source), None] => match (text(&source, "/apiGroup"), text(&source, "/kind")) {
            ("", "PersistentVolumeClaim") | ("snapshot.storage.k8s.io", "VolumeSnapshot") => {
                set(spec, "dataSourceRef", source)
            }
            _ => drop(remove(spec, "dataSource")),
        },
        [None, Some(source)] if source.get("namespace").is_none() => set(spec, "dataSource", source),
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
    if let [Some(one), Some(other)] = SOURCES.map(|field| spec.get(field))
        && ["apiGroup", "kind", "name"].iter().any(|field| one.text_of(field) != other.text_of(field))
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
    if !before.has("storageClassName") {
        keep(&mut masked, before.value, "storageClassName");
    }
    if old.at("status.phase").text() == "Bound" {
        keep(&mut masked, before.value, "volumeAttributesClassName");
        keep(&mut masked, before.value, "resources");
    }
    if masked != *before.value {
        let detail = "spec is immutable after creation except resources.requests and volumeAttributesClassName \
                      for bound claims";
        spec.forbidden(detail);
    }
    // An expansion that failed can be taken back, but not down to the size that the volume has.
    let [size, former] = [&spec, &before].map(|spec| spec.at("resources.requests.storage"));
    if size.quantity() < former.quantity() && size.quantity() <= old.at("status.capacity.storage").quantity()
    {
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
