//! The released functions that turn objects into responses.

use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;
use bytes::{Bytes, BytesMut};
use http::StatusCode;
use serde_json::Value;

use super::cache::CachedObject;
use super::verbs::list::Listed;
use super::verbs::watch::Given;
use crate::body::Answer;
use crate::http::events::Events;
use crate::negotiate::Wanted;

pub(crate) mod render {
    use super::*;
    use crate::http::render::{json_of, metadata_of, object_answer, value_of};

    pub fn answer(
        code: StatusCode,
        kind: &Kind,
        wanted: Wanted,
        object: &CachedObject,
    ) -> Result<Answer, ApiError> {
        object_answer(code, kind, wanted, &object.into())
    }

    pub fn object_json(kind: &Kind, object: &CachedObject) -> Bytes {
        json_of(kind, &object.into())
    }

    pub fn object_value(kind: &Kind, object: &CachedObject) -> Value {
        value_of(kind, &object.into())
    }

    pub fn metadata_json(api_version: &str, object: &CachedObject) -> Bytes {
        metadata_of(api_version, &object.into())
    }
}

pub(crate) mod lists {
    use super::*;

    pub fn answer(kind: &Arc<Kind>, wanted: Wanted, listed: Listed, gzip: bool) -> Result<Answer, ApiError> {
        crate::http::lists::list_answer(kind, wanted, listed.into(), gzip)
    }
}

impl Events {
    pub fn write(&mut self, given: &Given, out: &mut BytesMut) -> Result<(), ApiError> {
        self.append(&given.into(), out)
    }
}
