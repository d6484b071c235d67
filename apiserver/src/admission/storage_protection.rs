//! StorageObjectInUseProtection: volumes, claims and classes of volume attributes stay until nothing uses them.
//!
//! The finalizers that are added here are removed by the protection controllers.

use balsa_kinds::walk::{child, items, set};
use serde_json::{Value, json};

use super::{AdmissionContext, Operation};

const FINALIZERS: &[(&str, &str, &str)] = &[
    ("", "persistentvolumeclaims", "kubernetes.io/pvc-protection"),
    ("", "persistentvolumes", "kubernetes.io/pv-protection"),
    ("storage.k8s.io", "volumeattributesclasses", "kubernetes.io/vac-protection"),
];

pub(super) fn admit(ctx: &AdmissionContext<'_>, object: &mut Value) {
    if ctx.operation != Operation::Create || !ctx.subresource.is_empty() {
        return;
    }
    let Some((_, _, finalizer)) = FINALIZERS.iter().find(|(group, plural, _)| ctx.is(group, plural)) else {
        return;
    };
    add_finalizer(object, finalizer);
}

pub(super) fn add_finalizer(object: &mut Value, finalizer: &str) {
    let mut finalizers = items(object, "/metadata/finalizers").to_vec();
    if !finalizers.iter().any(|known| known == finalizer) {
        finalizers.push(json!(finalizer));
        set(child(object, "metadata"), "finalizers", finalizers);
    }
}
