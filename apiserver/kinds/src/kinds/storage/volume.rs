//! PersistentVolumes, and the spec of one that a VolumeAttachment may hold.

use std::path::Path;

use balsa_machinery::names;
use balsa_schema::error::FieldError;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::source::{self, Owner};
use super::{claim, csi};
use crate::kinds::amounts::to_thousandths;
use crate::kinds::cursor::{Cursor, judge};
use crate::kinds::default_rules::Constant::*;
use crate::kinds::default_rules::{Rule, fill};
use crate::kinds::{Hooks, node_selector};
use crate::walk::{child, each_mut, keep, remove, set, set_absent, text};

/// Of several sources the first in this order counts, and the others are refused.
const SOURCES: &str = "hostPath gcePersistentDisk awsElasticBlockStore glusterfs flocker nfs rbd quobyte cephfs iscsi \
    cinder fc flexVolume azureFile vsphereVolume photonPersistentDisk portworxVolume azureDisk scaleIO local \
    storageos csi";
const PHASE_TIME: &str = "lastPhaseTransitionTime";
const MOUNT_OPTIONS: &str = "volume.beta.kubernetes.io/mount-options";
/// Sources that take no mount options from the annotation.
const WITHOUT_OPTIONS: &[&str] =
    &["hostPath", "flocker", "fc", "flexVolume", "portworxVolume", "scaleIO", "local", "storageos", "csi"];
const CSI_SECRETS: &[&str] = &[
    "controllerPublishSecretRef",
    "controllerExpandSecretRef",
    "nodePublishSecretRef",
    "nodeExpandSecretRef",
];
/// The node affinity is immutable, but for these labels, which have got new names.
const RENAMED_LABELS: &[(&str, &str)] = &[
    ("failure-domain.beta.kubernetes.io/zone", "topology.kubernetes.io/zone"),
    ("failure-domain.beta.kubernetes.io/region", "topology.kubernetes.io/region"),
    ("beta.kubernetes.io/os", "kubernetes.io/os"),
    ("beta.kubernetes.io/arch", "kubernetes.io/arch"),
    ("beta.kubernetes.io/instance-type", "node.kubernetes.io/instance-type"),
];
const DEFAULTS: &[Rule] = &[
    Rule("spec", "persistentVolumeReclaimPolicy", Text("Retain")),
    Rule("spec", "volumeMode", Text("Filesystem")),
    // Typed clients write this zero back, which must not count as a change of the source.
    Rule("spec.iscsi", "lun", Number(0)),
];

pub(in crate::kinds) const HOOKS: Hooks = Hooks {
    default: |volume| {
        child(volume, "spec");
        set_absent(child(volume, "status"), "phase", "Pending");
        to_thousandths(volume, &["spec.capacity"]);
        fill(volume, DEFAULTS);
        each_mut(volume, "spec", &mut |spec| fill(spec, source::DEFAULTS));
    },
    prepare_create: |volume| {
        let status = json!({"phase": "Pending", PHASE_TIME: volume["metadata"]["creationTimestamp"]});
        set(volume, "status", status);
    },

    validate: |volume| judge(volume, validate),
    validate_update: |new, old| judge(new, |new| update(new, &old["spec"])),
    ..Hooks::NONE
};

/// Notes when the phase changed, unless the client does so itself.
pub(in crate::kinds) fn stamp_phase(new: &mut Value, old: &Value, now: Timestamp) {
    let (status, before) = (child(new, "status"), &old["status"]);
    if !status[PHASE_TIME].is_null() && status[PHASE_TIME] != before[PHASE_TIME] {
        return;
    }
    if status["phase"] == before["phase"] {
        keep(status, before, PHASE_TIME);
    } else {
        set(status, PHASE_TIME, now.strftime("%Y-%m-%dT%H:%M:%SZ").to_string());
    }
}

fn validate(volume: Cursor) {
    let (spec, annotations) = (volume.at("spec"), volume.at("metadata.annotations"));
    if annotations.key(MOUNT_OPTIONS).is_set() && WITHOUT_OPTIONS.iter().any(|source| spec.has(source)) {
        annotations.at(MOUNT_OPTIONS).forbidden("may not specify mount options for this volume type");
    }
    modes_and_source(spec);
    let portal = spec.at("iscsi.targetportal").holding(spec.at("iscsi.targetPortal").value);
    source::iscsi_interface(spec.at("iscsi"), volume.at("metadata.name").text(), portal);
    capacity(spec.at("capacity"));
    let reclaim = spec.at("persistentVolumeReclaimPolicy");
    reclaim.optional_one_of(&["Delete", "Recycle", "Retain"]);
    if reclaim.text() == "Recycle" && Path::new(spec.at("hostPath.path").text()) == Path::new("/") {
        reclaim.forbidden("may not be 'recycle' for a hostPath mount of '/'");
    }
    let nodes = spec.at("nodeAffinity.required");
    if spec.has("nodeAffinity") && !nodes.is_set() {
        nodes.missing("must specify required node constraints");
    }
    nodes.if_set(node_selector::validate);
    spec.at("storageClassName").optional_name(names::dns_subdomain);
    spec.at("volumeMode").optional_one_of(&["Block", "Filesystem"]);
    if let Some(class) = spec.get("volumeAttributesClassName") {
        class.required_because("an empty string is disallowed");
        class.optional_name(names::dns_subdomain);
        spec.at("csi").required_because("has to be specified when using volumeAttributesClassName");
    }
}

pub(super) fn inline_spec(spec: Cursor) {
    let here = "in the context of inline volumes";
    spec.forbid_all(
        &["claimRef", "capacity", "nodeAffinity", "storageClassName"],
        &format!("may not be specified {here}"),
    );
    spec.at("csi").required_because(&format!("has to be specified {here}"));
    modes_and_source(spec);
    if let Some(reclaim) =
        spec.get("persistentVolumeReclaimPolicy").filter(|policy| policy.text() != "Retain")
    {
        reclaim.forbidden(&format!("may only be Retain {here}"));
    }
    if let Some(mode) = spec.get("volumeMode").filter(|mode| mode.text() != "Filesystem") {
        mode.forbidden(&format!("may not specify volumeMode other than Filesystem {here}"));
    }
}

fn modes_and_source(spec: Cursor) {
    spec.at("accessModes").required();
    claim::access_modes(spec.at("accessModes"));
    match source::only_one(spec, SOURCES) {
        Some("local") => {
            spec.at("local.path").required_name(names::no_backsteps);
            if !spec.has("nodeAffinity") {
                spec.at("nodeAffinity").missing("Local volume requires node affinity");
            }
        }
        Some("csi") => {
            let source = spec.at("csi");
            csi::driver_name(source.at("driver"));
            source.at("volumeHandle").required();
            for secret in CSI_SECRETS.iter().filter_map(|field| source.get(field)) {
                secret.at("name").required_name(names::dns_subdomain);
                secret.at("namespace").required_name(names::dns_label);
            }
        }
        Some(kind) => source::validate(spec, kind, Owner::PersistentVolume),
        None => {}
    }
}

fn capacity(capacity: Cursor) {
    capacity.required();
    if !capacity.has("storage") || capacity.len() > 1 {
        capacity.report(FieldError::not_supported(capacity.path(), capacity.value.clone(), &["storage"]));
    }
    capacity.entries().for_each(|(_, amount)| amount.positive_amount("must be greater than zero"));
}

fn update(volume: Cursor, before: &Value) {
    let mut spec = volume.value["spec"].clone();
    if before["csi"]["controllerExpandSecretRef"].is_null() {
        each_mut(&mut spec, "csi", &mut |csi| drop(remove(csi, "controllerExpandSecretRef")));
    }
    if SOURCES.split(' ').any(|kind| spec[kind] != before[kind]) {
        volume
            .at("spec.persistentvolumesource")
            .forbidden("spec.persistentvolumesource is immutable after creation");
    }
    volume.holding(&spec).at("volumeMode").unchanged(&before["volumeMode"]);
    let affinity = volume.at("nodeAffinity").holding(&spec["nodeAffinity"]);
    if before
        .get("nodeAffinity")
        .is_some_and(|before| with_new_labels(before) != with_new_labels(affinity.value))
    {
        affinity.invalid("field is immutable, except for updating from beta label to GA");
    }
    let class = volume.at("spec.volumeAttributesClassName");
    if !class.is_set() && before["volumeAttributesClassName"].is_string() {
        class.forbidden("update from non-nil value to nil is forbidden");
    }
}

fn with_new_labels(affinity: &Value) -> Value {
    let mut affinity = affinity.clone();
    each_mut(&mut affinity, "required.nodeSelectorTerms[].matchExpressions[]", &mut |expression| {
        if let Some((_, new)) = RENAMED_LABELS.iter().find(|(old, _)| *old == text(expression, "/key")) {
            set(expression, "key", *new);
        }
    });
    affinity
}
