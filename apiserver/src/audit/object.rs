//! Bodies as events hold them.

use balsa_schema::protobuf;
use serde::Deserialize;
use serde_json::Value;

/// What an event needs of an object that it does not hold.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Head {
    pub metadata: Metadata,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Metadata {
    pub namespace: String,
    pub name: String,
    pub uid: String,
    pub resource_version: String,
}

impl Head {
    /// Of any object; empty if it has none.
    pub fn of(value: &Value) -> Head {
        Head::deserialize(value).unwrap_or_default()
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Format {
    Json,
    Yaml,
    Protobuf,
}

fn format(content_type: &str) -> Format {
    let content_type = content_type.split(';').next().unwrap_or_default().trim();
    match content_type {
        protobuf::CONTENT_TYPE => Format::Protobuf,
        yaml if yaml.ends_with("yaml") => Format::Yaml,
        _ => Format::Json,
    }
}

/// None: it cannot be read, which its sender is told.
pub fn decode(body: &[u8], content_type: &str) -> Option<Value> {
    match format(content_type) {
        Format::Json => serde_json::from_slice(body).ok(),
        Format::Yaml => balsa_schema::read_yaml(body).ok(),
        Format::Protobuf => protobuf::to_value(body).ok(),
    }
}

pub fn decode_head(body: &[u8], content_type: &str) -> Option<Head> {
    match format(content_type) {
        Format::Json => serde_json::from_slice(body).ok(),
        Format::Yaml | Format::Protobuf => decode(body, content_type).map(|value| Head::of(&value)),
    }
}

/// From an object, the items of a list, or the rows of a table.
pub fn remove_managed_fields(object: &mut Value) {
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("managedFields");
    }
    if let Some(items) = object.get_mut("items").and_then(Value::as_array_mut) {
        items.iter_mut().for_each(remove_managed_fields);
    }
    if let Some(rows) = object.get_mut("rows").and_then(Value::as_array_mut) {
        rows.iter_mut().filter_map(|row| row.get_mut("object")).for_each(remove_managed_fields);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Otherwise a client could keep an object out of the audit log.
    #[test]
    fn yaml_is_read_as_the_request_was() {
        let body = format!("a: 1\na: 2\nmode: 0644\nlist:\n{}- b\n", "  # an example\n".repeat(1000));
        let expected = json!({ "a": 2, "mode": 420, "list": ["b"] });
        assert_eq!(decode(body.as_bytes(), "application/yaml"), Some(expected));
    }
}
