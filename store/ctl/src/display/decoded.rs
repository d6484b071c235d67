//! The answer of `get` with its values decoded: as text, or as one YAML document for each key.

use balsa_wire::etcd::mvccpb::KeyValue;
use base64::Engine;
use serde::Serialize;
use serde_json::Value;

use crate::failure::Failure;
use crate::readable::{Readable, printable};

/// The parts of a key and its value to print.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Parts {
    Key,
    Value,
    Both,
}

#[derive(Serialize)]
struct Document {
    key: String,
    create_revision: i64,
    mod_revision: i64,
    version: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    lease: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<Value>,
}

pub fn text(kv: &KeyValue, parts: Parts, readable: Readable) -> String {
    let value = readable.text(&kv.value) + "\n";
    if parts == Parts::Value { value } else { format!("{}\n{value}", printable(&kv.key)) }
}

pub fn yaml(kv: &KeyValue, parts: Parts, readable: Readable) -> Result<String, Failure> {
    let value = readable.shown(&kv.value).unwrap_or_else(|| match std::str::from_utf8(&kv.value) {
        Ok(text) => text.into(),
        Err(_) => serde_json::json!({"base64": base64::engine::general_purpose::STANDARD.encode(&kv.value)}),
    });
    let text = match parts {
        Parts::Value => serde_saphyr::to_string(&value),
        Parts::Key | Parts::Both => serde_saphyr::to_string(&Document {
            key: printable(&kv.key),
            create_revision: kv.create_revision,
            mod_revision: kv.mod_revision,
            version: kv.version,
            lease: (kv.lease != 0).then(|| format!("{:016x}", kv.lease)),
            value: (parts == Parts::Both).then_some(value),
        }),
    };
    let text =
        text.map_err(|error| Failure::error(format!("write {} as YAML: {error}", printable(&kv.key))))?;
    Ok(format!("---\n{text}"))
}
