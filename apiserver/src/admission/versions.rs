//! Converts the objects of a write to the version that a policy or webhook asks for, and back.
//!
//! Custom resources go through the conversion webhook of their definition, if it has one. A write in another version is no way
//! around a policy: a conversion that fails is an error, never a reason to skip the policy.

use std::borrow::Cow;

use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;
use balsa_schema::{FieldValidation, Gvk, decode};
use serde_json::Value;

use super::AdmissionContext;
use super::request::{Form, has_parents_kind};
use crate::cache::Reader;
use crate::conversion::converted;
use crate::registry::Registry;

/// The kind that the client named, then the others that show the same objects and have the subresource.
pub fn equivalents<'k>(ctx: &AdmissionContext<'k>, registry: &'k Registry) -> Vec<&'k Kind> {
    let sent = ctx.kind;
    let others = registry.kinds.versions_of(sent).filter(|other| {
        (&other.group, &other.version) != (&sent.group, &sent.version)
            && (ctx.subresource.is_empty() || other.subresource(ctx.subresource).is_some())
    });
    std::iter::once(sent).chain(others).collect()
}

/// An object of the request in the version of `kind`.
pub async fn shown<'v>(
    ctx: &AdmissionContext<'_>,
    kind: &Kind,
    object: Option<&'v Value>,
) -> Result<Option<Cow<'v, Value>>, ApiError> {
    let Some(object) = object else { return Ok(None) };
    if !has_parents_kind(ctx.kind, ctx.subresource) {
        return Ok(Some(Cow::Borrowed(object)));
    }
    in_version(ctx.reader, kind, Cow::Borrowed(object)).await.map(Some)
}

/// Takes a custom resource in any version, and a built-in object in the stored one.
pub async fn in_version<'v>(
    reader: &dyn Reader,
    kind: &Kind,
    mut object: Cow<'v, Value>,
) -> Result<Cow<'v, Value>, ApiError> {
    if kind.custom.is_some() && object["apiVersion"] != kind.api_version() {
        let mut all = Box::pin(converted(reader, kind, vec![object.into_owned()])).await?;
        return Ok(Cow::Owned(all.remove(0)));
    }
    if !kind.is_working_form() {
        kind.from_hub(object.to_mut());
    }
    Ok(object)
}

/// The type of the request's object when it is shown in the version of `kind`.
pub fn gvk<'k>(ctx: &AdmissionContext<'_>, kind: &'k Kind) -> Gvk<'k> {
    if has_parents_kind(ctx.kind, ctx.subresource) {
        return Gvk::from(kind);
    }
    let named = Form::of(kind, ctx.subresource).kind;
    Gvk::new(named.group, named.version, named.kind)
}

/// Decodes and defaults a mutated object like one that a client sends. It stays in the version of `kind`.
pub fn decoded(
    ctx: &AdmissionContext<'_>,
    kind: &Kind,
    mutated: Value,
    validation: FieldValidation,
) -> Result<Value, ApiError> {
    let mut object = decode::patched(gvk(ctx, kind), mutated, validation)?.object;
    if has_parents_kind(ctx.kind, ctx.subresource) {
        kind.default(&mut object);
    }
    Ok(object)
}

/// The reverse of [`shown`].
pub async fn admitted(ctx: &AdmissionContext<'_>, kind: &Kind, mut object: Value) -> Result<Value, ApiError> {
    if !has_parents_kind(ctx.kind, ctx.subresource) {
        return Ok(object);
    }
    kind.to_hub(&mut object);
    Ok(in_version(ctx.reader, ctx.kind.working(), Cow::Owned(object)).await?.into_owned())
}
