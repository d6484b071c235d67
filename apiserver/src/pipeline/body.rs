//! Request bodies to values, by the schema of the kind that the path names.

use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;
use balsa_schema::{FieldValidation, Gvk, decode};
use bytes::Bytes;
use serde_json::Value;

pub use balsa_schema::Decoded;

pub fn decode(
    kind: &Kind,
    body: &[u8],
    content_type: &str,
    validation: FieldValidation,
) -> Result<Decoded, ApiError> {
    let mut decoded = decode::object(kind, body, content_type, validation)?;
    decoded.warnings.extend((kind.hooks.warnings)(&decoded.object));
    Ok(decoded)
}

/// A patched object is checked like a body.
pub fn recheck(
    kind: &Kind,
    patched: Value,
    validation: FieldValidation,
) -> Result<(Value, Vec<String>), ApiError> {
    let Decoded { object, mut warnings } = decode::patched(kind, patched, validation)?;
    warnings.extend((kind.hooks.warnings)(&object));
    Ok((object, warnings))
}

/// Like [`recheck`], but trusts what is as in `old`. `None` if the object is invalid.
pub(crate) fn recheck_changes(
    kind: &Kind,
    patched: Value,
    old: &Value,
    validation: FieldValidation,
) -> Option<(Value, Vec<String>)> {
    let Decoded { object, mut warnings } = decode::changed(kind.into(), patched, old, validation)?;
    warnings.extend((kind.hooks.warnings)(&object));
    Some((object, warnings))
}

/// The bodies of subresources, which have kinds of their own.
const PLAIN: &[Gvk<'static>] = &[
    Gvk::new("", "v1", "Binding"),
    Gvk::new("policy", "v1", "Eviction"),
    Gvk::new("authentication.k8s.io", "v1", "TokenRequest"),
    Gvk::new("autoscaling", "v1", "Scale"),
];

pub fn plain(body: &[u8], content_type: &str, kind: &str) -> Result<Value, ApiError> {
    of_subresource(body, content_type, kind, FieldValidation::Ignore).map(|decoded| decoded.object)
}

pub(crate) fn of_subresource(
    body: &[u8],
    content_type: &str,
    kind: &str,
    validation: FieldValidation,
) -> Result<Decoded, ApiError> {
    let gvk =
        PLAIN.iter().find(|known| known.kind == kind).copied().ok_or_else(ApiError::unknown_resource)?;
    decode::object(gvk, body, content_type, validation)
}

/// Options may come as YAML.
pub fn as_json(body: &Bytes, content_type: &str) -> Result<Bytes, ApiError> {
    let gvk = Gvk::new("", "v1", "DeleteOptions");
    match decode::Format::of(content_type) {
        Some(decode::Format::Json) => Ok(body.clone()),
        Some(decode::Format::Yaml) => {
            let decoded = decode::object(gvk, body, content_type, FieldValidation::Ignore)?;
            Ok(Bytes::from(decoded.object.to_string()))
        }
        None => Err(ApiError::unsupported_media_type(decode::ACCEPTED)),
    }
}
