//! The released cached object, whose bytes and labels are always filled.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use balsa_kinds::kinds::Kind;
use bytes::{Bytes, BytesMut};
use serde_json::Value;
use smol_str::SmolStr;

use crate::cache::object::{ApiObject, Content, object_key};
use crate::cache::stored::DecodeError;

#[derive(Debug, Clone)]
pub struct CachedObject {
    pub bytes: Bytes,
    pub revision: u64,
    pub namespace: SmolStr,
    pub name: SmolStr,
    pub uid: SmolStr,
    pub labels: BTreeMap<String, String>,
    pub has_stale_encoding: bool,
    pub item_bytes: OnceLock<usize>,
    /// The public fields override it.
    inner: ApiObject,
}

impl From<&ApiObject> for CachedObject {
    fn from(object: &ApiObject) -> Self {
        let bytes = match &object.content {
            Content::Plain(bytes) => bytes.clone(),
            Content::Packed(packed) => packed.unpack().into(),
        };
        Self {
            bytes,
            revision: object.revision,
            namespace: object.namespace.clone(),
            name: object.name.clone(),
            uid: object.uid.clone(),
            labels: object.labels().clone(),
            has_stale_encoding: object.has_stale_encoding,
            item_bytes: object.item_bytes.clone(),
            inner: object.clone(),
        }
    }
}

impl From<&CachedObject> for ApiObject {
    fn from(released: &CachedObject) -> Self {
        let mut object = released.inner.deleted_at(released.revision);
        object.content = Content::Plain(released.bytes.clone());
        object.namespace = released.namespace.clone();
        object.name = released.name.clone();
        object.uid = released.uid.clone();
        object.has_stale_encoding = released.has_stale_encoding;
        if *object.labels() != released.labels {
            object.shared_labels = Some(Arc::new(released.labels.clone()));
        }
        object
    }
}

impl CachedObject {
    pub fn decode(kind: &Kind, bytes: Bytes, revision: u64) -> Result<CachedObject, DecodeError> {
        Ok(Self::from(&ApiObject::decode(kind, bytes, revision)?))
    }

    pub fn with_value(
        kind: &Kind,
        value: &Value,
        bytes: Bytes,
        revision: u64,
    ) -> Result<CachedObject, DecodeError> {
        Ok(Self::from(&ApiObject::with_value(kind, value, bytes, revision)?))
    }

    pub fn metadata_text(&self) -> &str {
        self.inner.metadata_in(&self.bytes)
    }

    pub fn deleted_at(&self, revision: u64) -> CachedObject {
        Self::from(&ApiObject::from(self).deleted_at(revision))
    }

    pub fn key(&self) -> SmolStr {
        object_key(&self.namespace, &self.name)
    }

    pub fn says_version(&self, api_version: &str) -> bool {
        ApiObject::from(self).says_version(api_version)
    }

    pub fn value(&self) -> Value {
        ApiObject::from(self).value()
    }

    pub fn json(&self) -> Bytes {
        ApiObject::from(self).json()
    }

    pub fn write_json(&self, out: &mut BytesMut) {
        ApiObject::from(self).write_json(out)
    }

    pub fn json_len(&self) -> usize {
        ApiObject::from(self).json_len()
    }

    pub fn field(&self, name: &str) -> Option<&str> {
        match name {
            "metadata.name" => Some(&self.name),
            "metadata.namespace" => Some(self.namespace.as_str()).filter(|namespace| !namespace.is_empty()),
            _ => self.inner.field(name),
        }
    }
}
