//! PersistentVolumeClaimResize: a claim grows only if it is bound, and its class says that its volumes can.

use balsa_kinds::walk::{flag, text};
use balsa_machinery::quota::{amount_of, amounts, storage_class};
use balsa_schema::error::ApiError;
use serde_json::Value;

use super::{AdmissionContext, Operation};

pub(super) fn validate(
    ctx: &AdmissionContext<'_>,
    claim: &Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    let concerned = ctx.operation == Operation::Update
        && ctx.is("", "persistentvolumeclaims")
        && ctx.subresource.is_empty();
    let Some(old) = old.filter(|_| concerned) else { return Ok(()) };
    let size = |claim: &Value| amount_of(&amounts(claim, "/spec/resources/requests"), "storage");
    if size(claim) <= size(old) {
        return Ok(());
    }
    if text(old, "/status/phase") != "Bound" {
        return Err(ctx.forbidden("Only bound persistent volume claims can be expanded"));
    }
    let name = storage_class(claim);
    let class = ctx.get("storage.k8s.io", "storageclasses", "", name)?.filter(|_| name == storage_class(old));
    if class.is_some_and(|class| flag(&class.value(), "/allowVolumeExpansion")) {
        return Ok(());
    }
    Err(ctx.forbidden(
        "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize",
    ))
}
