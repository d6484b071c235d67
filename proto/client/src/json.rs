//! Encodes and decodes JSON bodies.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::error::Error;

pub(super) fn decode<T: DeserializeOwned>(what: &'static str, json: &[u8]) -> Result<T, Error> {
    serde_json::from_slice(json).map_err(|error| Error::Decode { what, message: error.to_string() })
}

pub(super) fn encode<T: Serialize>(what: &'static str, value: &T) -> Result<Bytes, Error> {
    serde_json::to_vec(value)
        .map(Bytes::from)
        .map_err(|error| Error::Encode { what, message: error.to_string() })
}

pub(super) fn with_api_version(json: &[u8], api_version: &str) -> Result<String, Error> {
    let mut object: Map<String, Value> = decode("watch event", json)?;
    object.insert("apiVersion".to_owned(), api_version.into());
    Ok(Value::Object(object).to_string())
}
