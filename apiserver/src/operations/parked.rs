//! Keeps a request's object as JSON, in case the request must start over.
//!
//! A parsed object is many times larger. Requests that held theirs while they wait for the store would push each other out of the
//! processor's caches.

use balsa_schema::error::ApiError;
use serde_json::Value;

pub(super) struct Parked(bytes::Bytes);

impl Parked {
    pub fn of(object: &Value) -> Self {
        let mut json = Vec::with_capacity(2048);
        serde_json::to_writer(&mut json, object).expect("writing into memory");
        Self(json.into())
    }

    pub fn encoded(json: bytes::Bytes) -> Self {
        Self(json)
    }

    pub fn object(&self) -> Result<Value, ApiError> {
        serde_json::from_slice(&self.0)
            .map_err(|error| ApiError::bad_request(format!("the object cannot be stored: {error}")))
    }
}
