//! Patch: JSON patch, merge patch and strategic merge patch as a read-modify-write; apply has its own file.

use std::borrow::Cow;
use std::sync::Arc;

use balsa_cel as cel;
use balsa_kinds::kinds::Kind;
use balsa_kinds::warnings::fitting;
use balsa_schema::error::{ApiError, FieldError, GroupKind};
use balsa_schema::{FieldValidation, patch};
use serde_json::Value;

use super::update;
use crate::cache::ApiObject;
use crate::limits;
use crate::pipeline::change::Change;
use crate::pipeline::{Api, Target, Writer, body};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PatchType {
    Json,
    Merge,
    Strategic,
}

pub struct Patch<'a> {
    pub patch_type: PatchType,
    pub body: &'a [u8],
    pub validation: FieldValidation,
}

/// Returns the object and the texts of warnings.
pub async fn patch(
    api: &Api,
    target: &Target,
    writer: &Writer,
    patch: &Patch<'_>,
) -> Result<(Arc<ApiObject>, Vec<String>), ApiError> {
    refuse_strategic(target, patch)?;
    let change = Change::tracked(target, writer, update::aspect_of(target));
    let warnings = parking_lot::Mutex::new(Vec::new());
    let modify = |base: &ApiObject, old: &Value| {
        let work = || patched(target, patch, base, old);
        let is_large = patch.body.len() + base.size() > limits::PATCH_INLINE_BYTES;
        let (new, texts) = if is_large { cel::aside(work) } else { work() }?;
        *warnings.lock() = texts;
        Ok(new)
    };
    let patched = change.run_as("patch", api, modify).await;
    let warnings = warnings.into_inner();
    if patched.is_err() {
        // A misspelt field is often the cause of the refusal.
        fitting(&warnings).iter().for_each(|text| writer.warnings.add(text));
    }
    Ok((patched?, warnings))
}

/// A strategic merge needs facts that definitions do not have.
pub(super) fn refuse_strategic(target: &Target, patch: &Patch<'_>) -> Result<(), ApiError> {
    if target.kind.custom.is_none() || patch.patch_type != PatchType::Strategic {
        return Ok(());
    }
    let accepted =
        ["application/json-patch+json", "application/merge-patch+json", "application/apply-patch+yaml"];
    Err(ApiError::unsupported_media_type(&accepted))
}

/// The patched object in stored version.
fn patched(
    target: &Target,
    patch: &Patch<'_>,
    base: &ApiObject,
    old: &Value,
) -> Result<(Value, Vec<String>), ApiError> {
    let kind = &target.kind;
    let mut served = Cow::Borrowed(old);
    if !kind.is_working_form() {
        kind.from_hub(served.to_mut());
    }
    let raw = apply_to(kind, patch, &served)?;
    refuse_another_type(patch, &raw, &served, kind.custom.is_some())?;
    let checked = match body::recheck_changes(kind, raw, &served, patch.validation) {
        Some(checked) => Ok(checked),
        // The error quotes the whole object.
        None => body::recheck(kind, apply_to(kind, patch, &served)?, patch.validation),
    };
    let (mut new, warnings) = checked.map_err(|error| match patch.patch_type {
        PatchType::Strategic => balsa_schema::decode::as_strategic(error),
        PatchType::Json | PatchType::Merge => error,
    })?;
    finish(target, &mut new, base)?;
    Ok((new, warnings))
}

/// Checks the identity and the preconditions of a patched object, and gives it its defaults and the working version.
pub(super) fn finish(target: &Target, new: &mut Value, base: &ApiObject) -> Result<(), ApiError> {
    update::settle(target, new)?;
    update::check_revision(target, new, base)?;
    // The status of a custom resource ignores the rest of the metadata.
    if target.kind.custom.is_none() || target.subresource.is_empty() {
        update::check_uid(target, new, base)?;
    }
    target.kind.default_and_convert(new);
    Ok(())
}

/// Patches the bare value.
pub fn apply_to(kind: &Kind, patch: &Patch<'_>, served: &Value) -> Result<Value, ApiError> {
    match patch.patch_type {
        PatchType::Json => patch::json(kind, served, patch.body),
        PatchType::Merge => patch::merge(kind, served, patch.body),
        PatchType::Strategic => patch::strategic(kind, served, patch.body),
    }
}

/// A strategic merge patch may set `apiVersion` and `kind` to anything, without effect.
pub(super) fn refuse_another_type(
    patch: &Patch<'_>,
    patched: &Value,
    served: &Value,
    needs_kind: bool,
) -> Result<(), ApiError> {
    if patch.patch_type == PatchType::Strategic {
        return Ok(());
    }
    let is_unset = |member: &str| patched[member].is_null() || patched[member] == "";
    let has_no_version = is_unset("apiVersion") || patched["apiVersion"] == "/";
    if has_no_version && patch.validation != FieldValidation::Strict {
        return Err(ApiError::bad_request("the patched object has no apiVersion"));
    }
    let checked: &[&str] =
        if is_unset("kind") && !needs_kind { &["apiVersion"] } else { &["apiVersion", "kind"] };
    let Some(member) = checked.iter().find(|member| patched[**member] != served[**member]) else {
        return Ok(());
    };
    let detail = format!("{member} must remain {}", served[*member]);
    let error = FieldError::invalid("patch", patched[*member].clone(), detail);
    Err(ApiError::invalid(&GroupKind::new("", ""), "", vec![error]))
}
