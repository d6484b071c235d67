//! Warnings that several kinds share: deprecated node labels and volume sources, and fractions of bytes.

use super::cursor::Cursor;

/// Each label, and the advice about it.
const NODE_LABELS: &[(&str, &str)] = &[
    ("beta.kubernetes.io/arch", r#"deprecated since v1.14; use "kubernetes.io/arch" instead"#),
    ("beta.kubernetes.io/os", r#"deprecated since v1.14; use "kubernetes.io/os" instead"#),
    (
        "failure-domain.beta.kubernetes.io/region",
        r#"deprecated since v1.17; use "topology.kubernetes.io/region" instead"#,
    ),
    (
        "failure-domain.beta.kubernetes.io/zone",
        r#"deprecated since v1.17; use "topology.kubernetes.io/zone" instead"#,
    ),
    (
        "beta.kubernetes.io/instance-type",
        r#"deprecated since v1.17; use "node.kubernetes.io/instance-type" instead"#,
    ),
    ("app.kubernetes.io/created-by", "deprecated since v1.9"),
    (
        "scheduler.alpha.kubernetes.io/preferAvoidPods",
        "deprecated since v1.22; use Taints and Tolerations instead",
    ),
    ("node-role.kubernetes.io/master", r#"use "node-role.kubernetes.io/control-plane" instead"#),
];
/// Each source, with the minor versions that deprecated and removed it.
const VOLUME_SOURCES: &[(&str, u8, u8)] = &[
    ("photonPersistentDisk", 11, 16),
    ("scaleIO", 16, 22),
    ("flocker", 22, 25),
    ("storageos", 22, 25),
    ("quobyte", 22, 25),
    ("glusterfs", 25, 26),
    ("cephfs", 28, 31),
    ("rbd", 28, 31),
];

pub(super) fn node_label(label: &str) -> Option<&'static str> {
    NODE_LABELS.iter().find(|(known, _)| *known == label).map(|(_, advice)| *advice)
}

/// Takes a field whose value is the key of a node label.
pub(super) fn node_label_key(key: Cursor) {
    if let Some(advice) = node_label(key.text()) {
        key.warn(&format!("{} is {advice}", key.text()));
    }
}

pub(super) fn node_term(term: Cursor) {
    term.at("matchExpressions").items().for_each(|expression| node_label_key(expression.at("key")));
}

pub(super) fn volume_source(volume: Cursor) {
    for (source, deprecated, removed) in VOLUME_SOURCES.iter().filter(|(source, ..)| volume.has(source)) {
        volume
            .at(if *source == "storageos" { "storageOS" } else { source })
            .warn(&format!("deprecated in v1.{deprecated}, non-functional in v1.{removed}+"));
    }
}

/// `100m` of memory is a tenth of a byte, and usually a mistake for `100Mi`.
pub(super) fn fractional_bytes(resources: Cursor) {
    fractional_amounts(resources.at("limits"));
    fractional_amounts(resources.at("requests"));
}

pub(super) fn fractional_amounts(list: Cursor) {
    for amount in ["memory", "ephemeral-storage", "storage"].map(|name| list.key(name)) {
        if let Some(bytes) = amount.quantity().filter(|bytes| bytes.as_f64().fract() != 0.0) {
            amount.warn(&format!("fractional byte value \"{bytes}\" is invalid, must be an integer"));
        }
    }
}
