//! Estimates whether a request has so much synchronous work that it must leave the async threads.

use std::sync::Arc;

use balsa_kinds::kinds::Kind;

use super::resource::Request;
use super::writing::content_type;
use crate::cache::{ApiObject, Reader};
use crate::limits::LARGE_WORK_BYTES;
use crate::negotiate::{Encoding, View, Wanted};
use crate::pipeline::Api;
use crate::request::RequestInfo;

/// How a body is read. Some formats turn a few bytes into megabytes.
#[derive(Clone, Copy)]
pub(crate) enum Format {
    Plain,
    /// Its aliases copy values.
    Yaml,
    /// Its operations copy values.
    JsonPatch,
}

pub(crate) fn is_large_request(api: &Api, kind: &Kind, request: &Request) -> bool {
    let format = match content_type(request) {
        "application/json-patch+json" => Format::JsonPatch,
        other if other.ends_with("yaml") => Format::Yaml,
        _ => Format::Plain,
    };
    is_large(api, kind, &request.info, &request.body, format)
}

/// A small patch of a large object is as much work as a large body.
pub(crate) fn is_large(api: &Api, kind: &Kind, info: &RequestInfo, body: &[u8], format: Format) -> bool {
    let may_grow = match format {
        Format::Plain => false,
        Format::Yaml => body.contains(&b'&') && body.contains(&b'*'),
        Format::JsonPatch => true,
    };
    let namespace = if kind.namespaced { info.namespace.as_str() } else { "" };
    let size = |object: &Arc<ApiObject>| object.size();
    let stored_bytes = match (info.verb.as_str(), info.subresource.as_str()) {
        // Reads copy stored bytes, unless `is_large_answer` says otherwise.
        ("get", "" | "status") | ("list" | "watch", _) => None,
        ("deletecollection", _) => api.cache.objects(kind, namespace).iter().map(size).max(),
        _ => api.cache.object(kind, namespace, &info.name).as_ref().map(size),
    };
    may_grow || body.len() + stored_bytes.unwrap_or_default() >= LARGE_WORK_BYTES
}

/// Whether the answer means parsing all these objects at once. JSON is copied as it is stored, and lists in protobuf are
/// converted a chunk at a time.
pub(super) fn is_large_answer(wanted: Wanted, objects: &[Arc<ApiObject>]) -> bool {
    let mut sizes = objects.iter().map(|object| object.size());
    match (wanted.view, wanted.encoding) {
        (View::Table(_), _) | (_, Encoding::Yaml) => sizes.sum::<usize>() >= LARGE_WORK_BYTES,
        (_, Encoding::Protobuf) => sizes.any(|size| size >= LARGE_WORK_BYTES),
        (_, Encoding::Json) => false,
    }
}
