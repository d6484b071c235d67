//! Lists to bytes: small ones at once, others piece by piece, so that none is ever in memory as a whole.

use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;
use balsa_schema::protobuf::Form;
use bytes::{BufMut, BytesMut};
use futures::{TryStreamExt, stream};
use http::StatusCode;
use serde_json::{Value, json};

use super::render;
use crate::body::{self, Answer, BoxError};
use crate::cache::kept_item::KeptItem;
use crate::cache::{ApiObject, encode};
pub use crate::compat::rendering::lists::*;
use crate::limits;
use crate::negotiate::{Encoding, View, Wanted};
use crate::operations::list::Listed;

/// What the items are, and how they are wanted.
#[derive(Clone)]
struct Items {
    kind: Arc<Kind>,
    wanted: Wanted,
}

/// A list as an answer.
pub(crate) fn list_answer(
    kind: &Arc<Kind>,
    wanted: Wanted,
    listed: Listed,
    gzip: bool,
) -> Result<Answer, ApiError> {
    let mut metadata = metadata(&listed);
    // Clients without types, such as Python's, read this key of a custom list without checking for it.
    if kind.custom.is_some() && wanted.view == View::Object {
        metadata["continue"] = json!(listed.continue_token);
    }
    let items = Items { kind: kind.clone(), wanted };
    if let View::Table(include) = wanted.view {
        let values: Vec<Value> = listed.items.iter().map(|object| object.value()).collect();
        let table = render::table_of(kind, &values, include, metadata, true);
        let json = encode::served(&render::table_in(wanted, table));
        let size = json.len();
        let answer =
            render::encoded(StatusCode::OK, wanted.encoding, json, || render::form(kind, wanted.view))?;
        return Ok(squeezed(answer, size, gzip));
    }
    match wanted.encoding {
        Encoding::Json | Encoding::Yaml => items.json(&metadata, listed.items, gzip),
        Encoding::Protobuf => items.protobuf(&metadata, listed.items, gzip),
    }
}

fn squeezed(answer: Answer, size_bytes: usize, gzip: bool) -> Answer {
    if gzip { body::gzip(answer, size_bytes) } else { answer }
}

impl Items {
    fn json(self, metadata: &Value, objects: Vec<Arc<ApiObject>>, gzip: bool) -> Result<Answer, ApiError> {
        let encoding = self.wanted.encoding;
        let (list_kind, api_version) = match self.wanted.view {
            View::Metadata => ("PartialObjectMetadataList".to_owned(), self.wanted.meta_version.to_owned()),
            View::Object | View::Table(_) => (self.kind.list_kind(), self.kind.api_version()),
        };
        let head = format!(
            "{{\"kind\":\"{list_kind}\",\"apiVersion\":\"{api_version}\",\"metadata\":{metadata},\"items\":["
        );
        let size = head.len() + 2 + json_size(&objects);
        let last = objects.len().saturating_sub(1);
        let write = move |index, object: &ApiObject, out: &mut BytesMut| {
            self.write_json(object, out);
            if index < last {
                out.put_u8(b',');
            }
        };
        let chunks = chunks(head.as_bytes().into(), objects, write, b"]}");
        if size <= limits::LIST_CHUNK_BYTES || encoding == Encoding::Yaml {
            let json = chunks
                .reduce(|mut all, chunk| {
                    all.unsplit(chunk);
                    all
                })
                .unwrap_or_default()
                .freeze();
            let content = if encoding == Encoding::Yaml { render::to_yaml(&json)?.into() } else { json };
            return Ok(body::respond(StatusCode::OK, encoding.media_type(), content));
        }
        Ok(squeezed(body::streamed(encoding.media_type(), streamed(chunks)), size, gzip))
    }

    fn write_json(&self, object: &ApiObject, out: &mut BytesMut) {
        match self.wanted.view {
            View::Metadata => out.put_slice(&render::metadata_of(self.wanted.meta_version, object)),
            View::Object | View::Table(_) if self.kind.custom.is_none() => self.write_built_in(object, out),
            View::Object | View::Table(_) if self.kind.is_working_form() => object.write_json(out),
            View::Object | View::Table(_) => out.put_slice(&render::json_of(&self.kind, object)),
        }
    }

    /// Only the list names the type. Otherwise a listed object would not equal a fetched one in Go's typed clients.
    fn write_built_in(&self, object: &ApiObject, out: &mut BytesMut) {
        if !(self.kind.is_working_form() && object.write_json_without_type(out)) {
            let mut value = render::value_of(&self.kind, object);
            if let Some(members) = value.as_object_mut() {
                members.retain(|name, _| name != "apiVersion" && name != "kind");
            }
            out.put_slice(value.to_string().as_bytes());
        }
    }

    /// A message has its length at its head. That of a long list is found by making its items twice, the first time only to
    /// measure them; an object remembers its length for the next list.
    fn protobuf(
        self,
        metadata: &Value,
        objects: Vec<Arc<ApiObject>>,
        gzip: bool,
    ) -> Result<Answer, ApiError> {
        let form = render::form(&self.kind, self.wanted.view)?;
        let list_kind = match self.wanted.view {
            View::Metadata => "PartialObjectMetadataList".to_owned(),
            View::Object | View::Table(_) => self.kind.list_kind(),
        };
        let metadata = metadata.to_string();
        let size = json_size(&objects);
        if size <= limits::LIST_CHUNK_BYTES {
            let mut items = BytesMut::with_capacity(size);
            for object in &objects {
                self.write_item(&form, object, &mut items)?;
            }
            let mut out = form.list_head(&list_kind, metadata.as_bytes(), items.len())?;
            out.put_slice(&items);
            return Ok(body::respond(StatusCode::OK, Encoding::Protobuf.media_type(), out.freeze()));
        }
        let chunks = stream::once(async move {
            let items_bytes = self.measure(&form, &objects).await?;
            let head = form.list_head(&list_kind, metadata.as_bytes(), items_bytes)?;
            let write = move |_, object: &ApiObject, out: &mut BytesMut| {
                self.write_item(&form, object, out).expect("it has been measured")
            };
            Ok::<_, BoxError>(streamed(chunks(head, objects, write, b"")))
        });
        Ok(squeezed(body::streamed(Encoding::Protobuf.media_type(), chunks.try_flatten()), size, gzip))
    }

    async fn measure(&self, form: &Form, objects: &[Arc<ApiObject>]) -> Result<usize, ApiError> {
        /// Objects measured before others have their turn.
        const AT_A_TIME: usize = 32;
        let remembers = self.is_as_cached();
        let (mut total, mut scratch) = (0, BytesMut::new());
        let mut measured = 0;
        for object in objects {
            if let Some(known) = object.item_bytes.get().filter(|_| remembers) {
                total += known;
                continue;
            }
            scratch.clear();
            self.write_item(form, object, &mut scratch)?;
            total += scratch.len();
            if remembers {
                object.item_bytes.get_or_init(|| scratch.len());
                if let Some(item) = KeptItem::new(&scratch) {
                    object.item.get_or_init(|| item);
                }
            }
            measured += 1;
            if measured % AT_A_TIME == 0 {
                tokio::task::yield_now().await;
            }
        }
        Ok(total)
    }

    fn is_as_cached(&self) -> bool {
        self.wanted.view == View::Object && self.kind.is_working_form()
    }

    fn write_item(&self, form: &Form, object: &ApiObject, out: &mut BytesMut) -> Result<(), ApiError> {
        if let Some(item) = object.item.get().filter(|_| self.is_as_cached()) {
            out.put_slice(&item.bytes);
            return Ok(());
        }
        let json = match self.wanted.view {
            View::Metadata => render::metadata_of(self.wanted.meta_version, object),
            View::Object | View::Table(_) => render::json_of(&self.kind, object),
        };
        Ok(form.write_item(&json, out)?)
    }
}

/// Writes each chunk when it is asked for.
fn chunks(
    head: BytesMut,
    objects: Vec<Arc<ApiObject>>,
    write: impl Fn(usize, &ApiObject, &mut BytesMut) + Send,
    tail: &'static [u8],
) -> impl Iterator<Item = BytesMut> + Send {
    let (mut next, mut written, mut objects) = (Some(head), 0, objects.into_iter());
    std::iter::from_fn(move || {
        let (mut chunk, first) = (next.take()?, written);
        let each = objects.as_slice().first().map_or(0, |object| object.json_len() + 1);
        chunk.reserve((each * objects.len()).min(limits::LIST_CHUNK_BYTES + each));
        while chunk.len() < limits::LIST_CHUNK_BYTES
            && let Some(object) = objects.as_slice().get(written - first)
        {
            write(written, object, &mut chunk);
            written += 1;
        }
        // Not between the copies: each atomic write would wait for the cache misses before it.
        objects.by_ref().take(written - first).for_each(drop);
        match objects.as_slice().first() {
            Some(_) => next = Some(BytesMut::new()),
            None => chunk.put_slice(tail),
        }
        Some(chunk)
    })
}

fn streamed(
    chunks: impl Iterator<Item = BytesMut>,
) -> impl futures::Stream<Item = Result<bytes::Bytes, BoxError>> {
    stream::iter(chunks.map(|chunk| Ok(chunk.freeze())))
}

/// Upper bound of what the objects take in JSON.
fn json_size(objects: &[Arc<ApiObject>]) -> usize {
    objects.iter().map(|object| object.json_len() + 1).sum()
}

fn metadata(listed: &Listed) -> Value {
    let mut metadata = json!({});
    // What is not stored has no version.
    if listed.revision != 0 {
        metadata["resourceVersion"] = json!(listed.revision.to_string());
    }
    if !listed.continue_token.is_empty() {
        metadata["continue"] = json!(listed.continue_token);
    }
    if let Some(remaining) = listed.remaining {
        metadata["remainingItemCount"] = json!(remaining);
    }
    metadata
}
