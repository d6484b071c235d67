//! One object as the cache holds it: its stored bytes, and what selectors and watches need, extracted once.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use balsa_base::packing::{Packed, Packer};
use balsa_kinds::kinds::Kind;
use balsa_schema::canonicalize;
use bytes::{BufMut, Bytes, BytesMut};
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;
use smol_str::SmolStr;

use super::encode;
use super::fields::Fields;
use super::kept_item::KeptItem;
use super::stored::{self, DecodeError};
pub use crate::compat::cache::object::*;

/// What precedes the members of `metadata` in stored bytes.
const METADATA: &[u8] = b"\"metadata\":{";
/// `metadata` comes third, after two short strings.
const METADATA_WITHIN: usize = 512;
const NAME: &str = "metadata.name";
const NAMESPACE: &str = "metadata.namespace";

#[derive(Debug, Clone)]
#[doc(hidden)]
pub struct ApiObject {
    pub(crate) content: Content,
    /// The mod revision; for the object of a DELETED event, that of the deletion. 0: never stored (dry run).
    pub revision: u64,
    /// Empty for cluster-scoped objects.
    pub namespace: SmolStr,
    pub name: SmolStr,
    pub uid: SmolStr,
    /// Objects with equal labels share them. `None` stands for no labels.
    pub(crate) shared_labels: Option<Arc<BTreeMap<String, String>>>,
    /// The store holds other bytes than `content`: protobuf, another version, or a form without today's defaults.
    pub has_stale_encoding: bool,
    /// Selectable fields other than name and namespace.
    fields: Fields,
    /// Only `apiVersion` and `kind` precede `metadata`.
    has_usual_head: bool,
    /// Where the members of `metadata` begin in the JSON.
    splice_at: usize,
    /// What it takes as an item of a protobuf list, once it has been one.
    pub item_bytes: OnceLock<usize>,
    pub(crate) item: OnceLock<Arc<KeptItem>>,
}

/// JSON as this server stores it: without `metadata.resourceVersion`.
#[derive(Debug, Clone)]
pub(crate) enum Content {
    Plain(Bytes),
    Packed(Packed),
}

impl ApiObject {
    /// Parses stored bytes once, whoever stored them; the parsed form is dropped again. Objects that an older version stored in
    /// another than the canonical form are held and served in that.
    pub fn decode(kind: &Kind, bytes: Bytes, revision: u64) -> Result<ApiObject, DecodeError> {
        let in_store = bytes.clone();
        let (mut value, bytes) = stored::read(kind, bytes)?;
        let is_changed = kind.custom.is_none() && canonicalize(kind, &mut value);
        let bytes = if is_changed { encode::stored(&value) } else { bytes };
        let has_stale_encoding = bytes != in_store;
        Ok(ApiObject { has_stale_encoding, ..Self::with_value(kind, &value, bytes, revision)? })
    }

    /// As `decode`, for a caller that holds the parsed form already.
    pub fn with_value(
        kind: &Kind,
        value: &Value,
        bytes: Bytes,
        revision: u64,
    ) -> Result<ApiObject, DecodeError> {
        let metadata = &value["metadata"];
        let text = |name: &str| SmolStr::new(metadata[name].as_str().unwrap_or_default());
        let splice_at = metadata_start(&bytes).ok_or(DecodeError::NoMetadata)?;
        let names = bytes[..splice_at - METADATA.len()].split(|byte| *byte == b'"').skip(1).step_by(4);
        Ok(ApiObject {
            splice_at,
            has_usual_head: names.eq([&b"apiVersion"[..], b"kind"]),
            item: OnceLock::new(),
            content: Content::Plain(bytes),
            revision,
            namespace: text("namespace"),
            name: text("name"),
            uid: text("uid"),
            shared_labels: Some(labels_of(metadata)).filter(|labels| !labels.is_empty()).map(Arc::new),
            has_stale_encoding: false,
            fields: fields_of(kind, value),
            item_bytes: OnceLock::new(),
        })
    }

    /// Shares what it can with the objects that have the nearest names.
    pub(super) fn pack(&mut self, packer: &mut Packer, near: &[Option<&Arc<ApiObject>>]) {
        let near = near.iter().flatten();
        if let Some(other) = near.clone().next() {
            self.fields.share_names(&other.fields);
        }
        if let Some(equal) = near.clone().find(|other| other.shared_labels == self.shared_labels) {
            self.shared_labels.clone_from(&equal.shared_labels);
        }
        let models = near.map(|other| match &other.content {
            Content::Plain(bytes) => bytes,
            Content::Packed(packed) => packed.model(),
        });
        if let Content::Plain(bytes) = &self.content
            && let Some(packed) = packer.pack(bytes, models)
        {
            self.content = Content::Packed(packed);
        }
    }

    /// Returns the object that the store has accepted, if it has these bytes. They replace the writer's, which have spare capacity.
    pub(super) fn confirmed(self, bytes: &Bytes, revision: u64) -> Option<ApiObject> {
        self.is_stored_as(bytes).then(|| ApiObject {
            content: Content::Plain(bytes.clone()),
            revision,
            ..self
        })
    }

    /// JSON as this server stores it.
    pub(crate) fn stored(&self) -> Cow<'_, [u8]> {
        match &self.content {
            Content::Plain(bytes) => Cow::Borrowed(bytes),
            Content::Packed(packed) => packed.unpack().into(),
        }
    }

    pub(crate) fn labels(&self) -> &BTreeMap<String, String> {
        static NONE: BTreeMap<String, String> = BTreeMap::new();
        self.shared_labels.as_deref().unwrap_or(&NONE)
    }

    /// The length of [`Self::stored`].
    pub(crate) fn size(&self) -> usize {
        match &self.content {
            Content::Plain(bytes) => bytes.len(),
            Content::Packed(packed) => packed.unpacked_length(),
        }
    }

    pub(crate) fn is_stored_as(&self, bytes: &[u8]) -> bool {
        self.size() == bytes.len() && self.stored() == bytes
    }

    /// Whether it is stored in this version.
    pub fn says_version(&self, api_version: &str) -> bool {
        let stored = self.stored();
        let said = stored.strip_prefix(b"{\"apiVersion\":\"");
        said.and_then(|rest| rest.strip_prefix(api_version.as_bytes()))
            .is_some_and(|rest| rest.starts_with(b"\""))
    }

    pub(crate) fn read_metadata<T>(&self, read: impl FnOnce(&str) -> T) -> T {
        read(self.metadata_in(&self.stored()))
    }

    /// Fails if `metadata.deletionTimestamp` is no string.
    pub(crate) fn deletion_timestamp(&self) -> serde_json::Result<Option<String>> {
        #[derive(Deserialize)]
        struct Metadata {
            #[serde(rename = "deletionTimestamp")]
            deleted: Option<String>,
        }
        let stored = self.stored();
        Ok(Metadata::deserialize(&mut serde_json::Deserializer::from_slice(&stored[self.splice_at - 1..]))?
            .deleted)
    }

    pub(crate) fn metadata_in<'s>(&self, stored: &'s [u8]) -> &'s str {
        const PARSED: &str = "decode has parsed these bytes";
        let mut reader = serde_json::Deserializer::from_slice(&stored[self.splice_at - 1..]);
        <&RawValue>::deserialize(&mut reader).expect(PARSED).get()
    }

    /// The same state at the revision of its deletion, as DELETED events show it.
    pub fn deleted_at(&self, revision: u64) -> ApiObject {
        ApiObject { revision, item_bytes: OnceLock::new(), item: OnceLock::new(), ..self.clone() }
    }

    /// Ordering key within a resource: the key in etcd without its prefix.
    pub fn key(&self) -> SmolStr {
        object_key(&self.namespace, &self.name)
    }

    /// The parsed object, `metadata.resourceVersion` included.
    pub fn value(&self) -> Value {
        let mut value: Value = serde_json::from_slice(&self.stored()).expect("decode has parsed these bytes");
        if self.revision != 0 {
            value["metadata"]["resourceVersion"] = Value::String(self.revision.to_string());
        }
        value
    }

    /// Parses only these paths. Most of a pod is its managed fields and its status.
    pub(crate) fn excerpt(&self, paths: &[&[&str]]) -> Value {
        super::excerpt::parse(&self.stored(), paths).expect("decode has parsed these bytes")
    }

    /// The bytes on the wire: those in the store with the resourceVersion spliced in.
    pub fn json(&self) -> Bytes {
        let mut out = BytesMut::with_capacity(self.json_len());
        self.write_json(&mut out);
        out.freeze()
    }

    pub fn write_json(&self, out: &mut BytesMut) {
        splice(&self.stored(), self.splice_at, self.revision, out);
    }

    /// Leaves out `apiVersion` and `kind`. Returns false, and writes nothing, unless just these two precede `metadata`.
    pub(crate) fn write_json_without_type(&self, out: &mut BytesMut) -> bool {
        if self.has_usual_head {
            out.put_u8(b'{');
            splice(&self.stored()[self.splice_at - METADATA.len()..], METADATA.len(), self.revision, out);
        }
        self.has_usual_head
    }

    /// Upper bound of what `write_json` writes.
    pub fn json_len(&self) -> usize {
        self.size() + 44
    }

    pub fn field(&self, name: &str) -> Option<&str> {
        match name {
            NAME => Some(&self.name),
            NAMESPACE => Some(self.namespace.as_str()).filter(|namespace| !namespace.is_empty()),
            _ => self.fields.get(name),
        }
    }
}

pub fn object_key(namespace: &str, name: &str) -> SmolStr {
    if namespace.is_empty() { SmolStr::new(name) } else { smol_str::format_smolstr!("{namespace}/{name}") }
}

/// Stored bytes with the resourceVersion spliced in; None if they do not begin as stored objects do.
pub fn spliced(bytes: &Bytes, revision: u64) -> Option<Bytes> {
    let at = metadata_start(bytes)?;
    let mut out = BytesMut::with_capacity(bytes.len() + 48);
    splice(bytes, at, revision, &mut out);
    Some(out.freeze())
}

fn splice(bytes: &[u8], at: usize, revision: u64, out: &mut BytesMut) {
    if revision == 0 {
        return out.put_slice(bytes);
    }
    out.put_slice(&bytes[..at]);
    out.put_slice(b"\"resourceVersion\":\"");
    let mut digits = [0_u8; 20];
    out.put_slice(decimal(revision, &mut digits));
    out.put_u8(b'"');
    if bytes.get(at) != Some(&b'}') {
        out.put_u8(b',');
    }
    out.put_slice(&bytes[at..]);
}

fn decimal(mut number: u64, buffer: &mut [u8; 20]) -> &[u8] {
    let mut at = buffer.len();
    loop {
        at -= 1;
        buffer[at] = b'0' + (number % 10) as u8;
        number /= 10;
        if number == 0 {
            return &buffer[at..];
        }
    }
}

/// None unless the members before `metadata` are plain: others may have a `metadata` of their own.
pub(super) fn metadata_start(bytes: &[u8]) -> Option<usize> {
    let head = &bytes[..bytes.len().min(METADATA_WITHIN)];
    let at = head.windows(METADATA.len()).position(|window| window == METADATA)?;
    let is_first = !head[..at].iter().skip(1).any(|byte| matches!(byte, b'{' | b'['));
    is_first.then_some(at + METADATA.len())
}

fn fields_of(kind: &Kind, object: &Value) -> Fields {
    Fields::new(kind.fields(object).into_iter().filter(|(name, _)| name != NAME && name != NAMESPACE))
}

fn labels_of(metadata: &Value) -> BTreeMap<String, String> {
    let Some(labels) = metadata["labels"].as_object() else { return BTreeMap::new() };
    labels.iter().map(|(key, value)| (key.clone(), value.as_str().unwrap_or_default().to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resource_version_is_spliced_where_metadata_begins() {
        let bytes = Bytes::from_static(br#"{"apiVersion":"v1","kind":"A","metadata":{"name":"x"}}"#);
        let out = spliced(&bytes, 1203).expect("has metadata");
        assert_eq!(out, r#"{"apiVersion":"v1","kind":"A","metadata":{"resourceVersion":"1203","name":"x"}}"#);
        let empty = Bytes::from_static(br#"{"apiVersion":"v1","kind":"A","metadata":{}}"#);
        let out = spliced(&empty, 7).expect("has metadata");
        assert_eq!(out, r#"{"apiVersion":"v1","kind":"A","metadata":{"resourceVersion":"7"}}"#);
        let other = Bytes::from_static(br#"{"kind":"A","spec":{"template":{"metadata":{}}},"metadata":{}}"#);
        assert_eq!(spliced(&other, 7), None);
    }
}
