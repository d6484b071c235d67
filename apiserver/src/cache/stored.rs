//! What is in the store, to the form in which this server stores objects: JSON in the served version.
//!
//! A stock kube-apiserver writes protobuf, some kinds in an older version, and CustomResourceDefinitions as JSON of
//! `v1beta1`. All of that is read here, and written back in our form at the next change of the object. What cannot be
//! read is an error and never an absent object: a list that is silently shorter makes kubelets end pods.

use balsa_kinds::kinds::{self, Kind};
use balsa_schema::measure;
use balsa_schema::protobuf::{self, ProtobufError};
use bytes::Bytes;
use serde_json::{Map, Value, json};

use super::encode;
use super::object::metadata_start;
use crate::encryption::ENCRYPTED;
use crate::limits;

#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    #[error("it is neither JSON nor protobuf: {0}")]
    Json(#[from] serde_json::Error),
    #[error("{0}")]
    Protobuf(#[from] ProtobufError),
    #[error("it is encrypted, and no provider in --encryption-provider-config can read it")]
    Encrypted,
    #[error("it is a {api_version} {kind}, which this server does not read")]
    Version { api_version: String, kind: String },
    #[error("it has no metadata at its head")]
    NoMetadata,
    #[error("it is nested too deep")]
    TooDeep,
}

/// The object, and its bytes as this server would have written them. `kind` is the stored one.
pub fn read(kind: &Kind, bytes: Bytes) -> Result<(Value, Bytes), DecodeError> {
    if bytes.starts_with(ENCRYPTED) {
        return Err(DecodeError::Encrypted);
    }
    let is_protobuf = bytes.starts_with(protobuf::MAGIC);
    let mut value: Value =
        if is_protobuf { protobuf::to_value(&bytes)? } else { serde_json::from_slice(&bytes)? };
    if kind.custom.is_some() {
        return read_custom(kind, value, bytes);
    }
    let has_our_form = !is_protobuf && bytes.ends_with(b"}") && metadata_start(&bytes).is_some();
    let is_ours = has_our_form && is_version_of(kind, &value);
    if is_ours && !kinds::pod::may_lack_defaults(&value) {
        return Ok((value, bytes));
    }
    if !is_ours {
        to_served_version(kind, &mut value)?;
    }
    // Fields that are newer than the object have their defaults, as when a stock server reads it.
    kind.default(&mut value);
    // Protobuf has no such limit, and our form must be readable again.
    if measure::depth(&value) > limits::NESTING {
        return Err(DecodeError::TooDeep);
    }
    let bytes = encode::stored(&value);
    Ok((value, bytes))
}

/// An object of any version of its definition, as the present schema has it: pruned, and with defaults.
fn read_custom(kind: &Kind, mut value: Value, bytes: Bytes) -> Result<(Value, Bytes), DecodeError> {
    let Some(custom) = &kind.custom else { return Ok((value, bytes)) };
    let api_version = value["apiVersion"].as_str().unwrap_or_default().to_owned();
    let version = api_version.rsplit('/').next().unwrap_or_default();
    if !custom.readable.iter().any(|known| known == version) {
        let name = value["kind"].as_str().unwrap_or_default().to_owned();
        return Err(DecodeError::Version { api_version, kind: name });
    }
    let before = value.clone();
    // What only a webhook can convert stays as it is until somebody asks for it.
    if version == kind.version {
        custom.schema.prune(&mut value);
        kind.default(&mut value);
    } else if custom.webhook.is_none() {
        kind.adopt(&mut value);
        kind.default(&mut value);
    }
    let is_ours = value == before && metadata_start(&bytes).is_some();
    let bytes = if is_ours { bytes } else { encode::stored(&value) };
    Ok((value, bytes))
}

/// Objects that say no version are ours.
fn is_version_of(kind: &Kind, value: &Value) -> bool {
    let said = value["apiVersion"].as_str().unwrap_or_default();
    let (group, version) = said.split_once('/').unwrap_or(("", said));
    said.is_empty() || kind.group == group && kind.version == version
}

fn to_served_version(kind: &Kind, value: &mut Value) -> Result<(), DecodeError> {
    let word = |name: &str| value[name].as_str().unwrap_or_default().to_owned();
    let (api_version, name) = (word("apiVersion"), word("kind"));
    if name == kind.kind && is_version_of(kind, value) {
        return Ok(());
    }
    let (group, version) = api_version.split_once('/').unwrap_or(("", &api_version));
    let is_stored_as = |other: &&std::sync::Arc<Kind>| {
        let hub = other.stored();
        (&hub.group, &hub.version, &hub.kind) == (&kind.group, &kind.version, &kind.kind)
    };
    let other = kinds::lookup_kind(group, version, &name).filter(is_stored_as);
    if let Some(other) = other {
        other.default(value);
        other.to_hub(value);
    } else if name == kind.kind && group == kind.group && protobuf::is_same_as_served(&api_version, &name) {
        value["apiVersion"] = json!(kind.api_version());
    } else if name == "CustomResourceDefinition" && api_version == "apiextensions.k8s.io/v1beta1" {
        definition_to_v1(value);
    } else {
        return Err(DecodeError::Version { api_version, kind: name });
    }
    Ok(())
}

/// What all versions of a definition have in common stands in `spec` of `v1beta1`, and in each version of `v1`.
fn definition_to_v1(definition: &mut Value) {
    definition["apiVersion"] = json!("apiextensions.k8s.io/v1");
    let Some(spec) = definition.get_mut("spec").and_then(Value::as_object_mut) else { return };
    let first = spec.remove("version").unwrap_or_default();
    let mut versions = match spec.remove("versions") {
        Some(Value::Array(versions)) if !versions.is_empty() => versions,
        _ => vec![json!({ "name": first, "served": true, "storage": true })],
    };
    let common = [
        ("validation", "schema"),
        ("subresources", "subresources"),
        ("additionalPrinterColumns", "additionalPrinterColumns"),
        ("selectableFields", "selectableFields"),
    ];
    for (old, new) in common {
        if let Some(shared) = spec.remove(old) {
            versions.iter_mut().for_each(|version| version[new] = shared.clone());
        }
    }
    for version in &mut versions {
        for column in version["additionalPrinterColumns"].as_array_mut().into_iter().flatten() {
            let column = column.as_object_mut();
            column.into_iter().for_each(|column| rename(column, "JSONPath", "jsonPath"));
        }
        if let Some(version) = version.as_object_mut() {
            version.retain(|_, member| !member.is_null());
        }
    }
    spec.insert("versions".into(), Value::Array(versions));
    // Absent meant true.
    if spec.get("preserveUnknownFields") == Some(&json!(false)) {
        spec.remove("preserveUnknownFields");
    } else {
        spec.insert("preserveUnknownFields".into(), json!(true));
    }
    if let Some(conversion) = spec.get_mut("conversion").and_then(Value::as_object_mut) {
        webhook_to_v1(conversion);
    }
}

fn webhook_to_v1(conversion: &mut Map<String, Value>) {
    let mut webhook = Map::new();
    for (old, new) in
        [("webhookClientConfig", "clientConfig"), ("conversionReviewVersions", "conversionReviewVersions")]
    {
        webhook.extend(conversion.remove(old).map(|member| (new.to_owned(), member)));
    }
    if !webhook.is_empty() {
        conversion.insert("webhook".into(), Value::Object(webhook));
    }
}

fn rename(members: &mut Map<String, Value>, old: &str, new: &str) {
    if let Some(member) = members.remove(old) {
        members.insert(new.to_owned(), member);
    }
}
