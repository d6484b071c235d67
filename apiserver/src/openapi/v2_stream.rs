//! Writes the v2 document one custom kind at a time. As one tree, that of 500 definitions takes half a gigabyte.

use std::sync::Arc;

use balsa_base::json::entries;
use balsa_kinds::custom::publish;
use balsa_kinds::document::{Document, DocumentWriter};
use balsa_kinds::kinds::Kind;
use serde_json::{Map, Value, json};

use super::{custom_schemas, gnostic_convert, v2};

const SECTIONS: [&str; 2] = ["paths", "definitions"];

/// `base` is the document without the `custom` kinds.
pub(super) fn json(base: &Value, custom: &[Arc<Kind>]) -> Document {
    let mut out = DocumentWriter::default();
    let mut before = "{";
    for (name, value) in entries(base) {
        out.write(format!("{before}{}:", json!(name)).as_bytes());
        before = ",";
        let text = value.to_string();
        // A section of the base is never empty, so further members follow a comma.
        match text.strip_suffix('}').filter(|_| SECTIONS.contains(&name.as_str())) {
            Some(open) => {
                out.write(open.as_bytes());
                for (key, member) in custom.iter().flat_map(|kind| section(base, name, kind)) {
                    out.write(format!(",{}:{member}", json!(key)).as_bytes());
                }
                out.write(b"}");
            }
            None => out.write(text.as_bytes()),
        }
    }
    out.write(b"}");
    out.finish()
}

/// A reader of protobuf merges messages that follow each other.
pub(super) fn protobuf(base: &Value, custom: &[Arc<Kind>]) -> Document {
    let mut out = DocumentWriter::default();
    out.write(&gnostic_convert::encode(base));
    for kind in custom {
        let part = SECTIONS.map(|name| (name.to_owned(), section(base, name, kind).into()));
        out.write(&gnostic_convert::encode(&Map::from_iter(part).into()));
    }
    out.finish()
}

/// The kind's paths or definitions, except those that the base has.
fn section(base: &Value, name: &str, kind: &Arc<Kind>) -> Map<String, Value> {
    let kinds = std::slice::from_ref(kind);
    let mut members = match name {
        "paths" => v2::paths(kinds),
        _ => custom_schemas(kinds, publish::OpenApi::V2).into_iter().collect(),
    };
    members.retain(|key, _| base[name].get(key).is_none());
    members
}
