//! Converts objects between protobuf and JSON.
//!
//! Typed Go clients use protobuf, and kube-apiserver stores it. This server stores JSON.
//!
//! The envelope is `k8s\0` and a `runtime.Unknown { typeMeta = 1 { apiVersion = 1, kind = 2 }, raw = 2 }`. What is in it
//! is read and written by a [`table`] of messages, which covers every built-in kind.
//! Go writes every field that is not a pointer, so empty values without `*` or `!` say nothing: they are dropped when read, and
//! need not be written.

mod form;
mod read;
mod special;
mod table;
mod wire;
mod write;

#[cfg(test)]
mod protobuf_test;

use serde_json::Value;

pub use form::Form;
#[cfg(test)]
pub use table::has_message;
pub(crate) use table::is_never_absent;
pub use table::{is_same_as_served, keeps_zero};
use wire::Wire;

pub const CONTENT_TYPE: &str = "application/vnd.kubernetes.protobuf";
/// What every enveloped message begins with.
pub const MAGIC: &[u8] = b"k8s\0";

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProtobufError {
    #[error("it is no enveloped protobuf message")]
    Envelope,
    #[error("no message is known for {api_version} {kind}")]
    UnknownKind { api_version: String, kind: String },
    #[error("the protobuf message of a {kind} is damaged")]
    Damaged { kind: String },
    #[error("a {kind} cannot be written in protobuf: {why}")]
    Unwritable { kind: String, why: String },
}

/// The JSON of an enveloped message, in the version that it was written in.
pub fn to_value(body: &[u8]) -> Result<Value, ProtobufError> {
    let (api_version, kind, raw) = envelope(body).ok_or(ProtobufError::Envelope)?;
    let message = table::message_of(api_version, kind).ok_or_else(|| ProtobufError::UnknownKind {
        api_version: api_version.to_owned(),
        kind: kind.to_owned(),
    })?;
    let mut value = read::message_value(message, raw, 0)
        .ok_or_else(|| ProtobufError::Damaged { kind: kind.to_owned() })?;
    if let Some(members) = value.as_object_mut() {
        members.insert("apiVersion".into(), api_version.into());
        members.insert("kind".into(), kind.into());
    }
    Ok(value)
}

/// apiVersion, kind and the message itself.
fn envelope(body: &[u8]) -> Option<(&str, &str, &[u8])> {
    let unknown = body.strip_prefix(MAGIC)?;
    let type_meta = wire::member(unknown, 1)??.bytes()?;
    let word = |number| match wire::member(type_meta, number)? {
        Some(wire) => std::str::from_utf8(wire.bytes()?).ok(),
        None => Some(""),
    };
    let raw = wire::member(unknown, 2)?.map_or(Some(&[][..]), Wire::bytes)?;
    Some((word(1)?, word(2)?, raw))
}
