//! Field selectors: which fields of a kind can be selected on.

use serde_json::Value;
use smol_str::SmolStr;

use super::Kind;
use crate::walk::text;

/// Kinds whose refusal of an unknown field has the short stock text.
const SHORT_REFUSAL: &[&str] = &[
    "pods",
    "nodes",
    "replicationcontrollers",
    "events",
    "namespaces",
    "secrets",
    "services",
    "clustertrustbundles",
    "podcertificaterequests",
];

pub(super) fn of(kind: &Kind, object: &Value) -> Vec<(SmolStr, String)> {
    let own = SmolStr::new_static;
    let mut fields = vec![(own("metadata.name"), text(object, "/metadata/name").to_owned())];
    if kind.namespaced {
        fields.push((own("metadata.namespace"), text(object, "/metadata/namespace").to_owned()));
    }
    fields.extend((kind.hooks.fields)(object).into_iter().map(|(name, value)| (own(name), value)));
    if let Some(custom) = &kind.custom {
        let selectable = custom.indexed.values(object);
        fields.extend(selectable.into_iter().map(|(name, value)| (SmolStr::new(name), value)));
    }
    fields
}

pub(super) fn check_label(kind: &Kind, label: &str) -> Result<(), String> {
    // `metadata.namespace` is accepted everywhere: it selects nothing where there is no namespace.
    let known = matches!(label, "metadata.name" | "metadata.namespace")
        || kind.stored_field(label).is_some()
        || kind.custom.as_ref().is_some_and(|custom| custom.selectable.names().any(|name| name == label))
        || (kind.hooks.fields)(&Value::Null).iter().any(|(name, _)| *name == label);
    if known {
        return Ok(());
    }
    if kind.custom.is_some() || SHORT_REFUSAL.contains(&kind.plural.as_str()) {
        return Err(format!("field label not supported: {label}"));
    }
    Err(format!("\"{label}\" is not a known field selector: only \"metadata.name\", \"metadata.namespace\""))
}

/// A field that mirrors one JSON string.
pub(super) fn mirror(object: &Value, name: &'static str, pointer: &str) -> (&'static str, String) {
    (name, text(object, pointer).to_owned())
}
