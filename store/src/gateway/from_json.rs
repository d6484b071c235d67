//! A message from JSON, by protobuf's own mapping. Unknown fields are ignored, as grpc-gateway does.

use prost::Message;
use prost_reflect::{DynamicMessage, MessageDescriptor};
use serde_json::{Value, json};

#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum FromJsonError {
    #[error("a message must be a JSON object")]
    NotAnObject,
    #[error("{field}: {reason}")]
    Field { field: String, reason: String },
}

/// Returns the message in its wire form. `null` stands for a message without fields.
pub fn message(descriptor: &MessageDescriptor, mut json: Value) -> Result<Vec<u8>, FromJsonError> {
    if json.is_null() {
        return Ok(Vec::new());
    }
    drop_unknown(descriptor, &mut json);
    let fields = json.as_object().ok_or(FromJsonError::NotAnObject)?;
    let read = |json: &Value| DynamicMessage::deserialize(descriptor.clone(), json);
    read(&json).map(|message| message.encode_to_vec()).map_err(|error| {
        // The library's error names no field.
        let culprit = fields.iter().find(|(name, value)| read(&json!({ *name: value })).is_err());
        let field = culprit.map_or(descriptor.name(), |(name, _)| name).to_owned();
        FromJsonError::Field { field, reason: error.to_string() }
    })
}

/// The library's own option for this also ignores a misspelt enum value, which would change what a compare means.
fn drop_unknown(descriptor: &MessageDescriptor, json: &mut Value) {
    match json {
        Value::Array(items) => items.iter_mut().for_each(|item| drop_unknown(descriptor, item)),
        Value::Object(fields) => fields.retain(|name, value| {
            let field =
                descriptor.get_field_by_name(name).or_else(|| descriptor.get_field_by_json_name(name));
            if let Some(inner) = field.as_ref().and_then(|field| field.kind().as_message().cloned()) {
                drop_unknown(&inner, value);
            }
            field.is_some() && !value.is_null()
        }),
        _ => {}
    }
}
