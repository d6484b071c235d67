//! Conversions between versions that share one storage. Pure, and lossless on the way there and back.

use serde_json::Value;

use super::{Conversion, autoscaler_v1, event};
use crate::walk::{child, remove, set};

/// events.k8s.io/v1 ↔ core/v1, which is the stored form.
pub(super) const EVENTS: Conversion = Conversion {
    hub_group: "",
    hub_version: "v1",
    to_hub: event_to_core,
    from_hub: event_from_core,
    fields: &[
        ("reason", "reason"),
        ("regarding.kind", "involvedObject.kind"),
        ("regarding.namespace", "involvedObject.namespace"),
        ("regarding.name", "involvedObject.name"),
        ("regarding.uid", "involvedObject.uid"),
        ("regarding.apiVersion", "involvedObject.apiVersion"),
        ("regarding.resourceVersion", "involvedObject.resourceVersion"),
        ("regarding.fieldPath", "involvedObject.fieldPath"),
        ("reportingController", "reportingComponent"),
        ("type", "type"),
    ],
};

/// autoscaling/v1 ↔ v2, which is the stored form.
pub(super) const AUTOSCALER: Conversion = Conversion {
    hub_group: "autoscaling",
    hub_version: "v2",
    to_hub: autoscaler_v1::to_v2,
    from_hub: autoscaler_v1::from_v2,
    fields: &[],
};

pub(super) const MIGRATION: Conversion = same_fields("storagemigration.k8s.io", "v1beta1");
pub(super) const TAINT_RULE: Conversion = same_fields("resource.k8s.io", "v1beta2");
pub(super) const TRUST_BUNDLE: Conversion = same_fields("certificates.k8s.io", "v1beta1");

/// `v1` cannot show the deprecated form of the key. The spec is immutable, so no update can lose it.
pub(super) const POD_CERTIFICATE_REQUEST: Conversion = Conversion {
    from_hub: |request| {
        for field in ["pkixPublicKey", "proofOfPossession"] {
            remove(child(request, "spec"), field);
        }
    },
    ..TRUST_BUNDLE
};

/// Only `apiVersion` differs, which [`super::Kind`] sets.
pub(super) const fn same_fields(hub_group: &'static str, hub_version: &'static str) -> Conversion {
    Conversion { hub_group, hub_version, to_hub: |_| {}, from_hub: |_| {}, fields: &[] }
}

/// `(events.k8s.io, core)`.
const EVENT_FIELDS: &[(&str, &str)] = &[
    ("regarding", "involvedObject"),
    ("note", "message"),
    ("reportingController", "reportingComponent"),
    ("deprecatedSource", "source"),
    ("deprecatedFirstTimestamp", "firstTimestamp"),
    ("deprecatedLastTimestamp", "lastTimestamp"),
    ("deprecatedCount", "count"),
];

pub(super) fn rename(object: &mut Value, from: &str, to: &str) {
    if let Some(member) = remove(object, from) {
        set(object, to, member);
    }
}

fn event_to_core(event: &mut Value) {
    EVENT_FIELDS.iter().for_each(|(grouped, core)| rename(event, grouped, core));
    set(event, "apiVersion", "v1");
    event::default(event);
}

fn event_from_core(event: &mut Value) {
    EVENT_FIELDS.iter().for_each(|(grouped, core)| rename(event, core, grouped));
    set(event, "apiVersion", "events.k8s.io/v1");
}
