//! A typed value that may have been unreadable, so that one bad object does not stop the watch of all others.

use std::borrow::Cow;
use std::sync::Arc;

use anyhow::Result;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// Keeps the JSON that it was read from, so that a write preserves the fields of newer releases.
pub struct Decoded<T> {
    json: Arc<Value>,
    typed: Result<Arc<T>, Arc<serde_json::Error>>,
}

impl<T: DeserializeOwned> Decoded<T> {
    pub fn of(value: &impl Serialize) -> Self {
        Self::from_json(serde_json::json!(value))
    }

    fn from_json(json: Value) -> Self {
        Self { typed: T::deserialize(&json).map(Arc::new).map_err(Arc::new), json: Arc::new(json) }
    }
}

impl<T> Decoded<T> {
    pub fn get(&self) -> Result<&T> {
        self.typed.as_deref().map_err(|error| error.clone().into())
    }

    /// Reads one field, even if others are unreadable.
    pub fn field<F: DeserializeOwned>(&self, name: &str) -> Option<F> {
        F::deserialize(&self.json[name]).ok()
    }

    pub fn ok(&self) -> Option<&T> {
        self.typed.as_deref().ok()
    }
}

impl<T> Clone for Decoded<T> {
    fn clone(&self) -> Self {
        Self { json: self.json.clone(), typed: self.typed.clone() }
    }
}

impl<T> Serialize for Decoded<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.json.serialize(serializer)
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Decoded<T> {
    /// A missing field reads as an empty object.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self::from_json(Option::deserialize(deserializer)?.unwrap_or_else(|| serde_json::json!({}))))
    }
}

impl<T: JsonSchema> JsonSchema for Decoded<T> {
    fn schema_name() -> Cow<'static, str> {
        format!("Decoded{}", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        T::json_schema(generator)
    }
}
