//! Lists to bytes: small ones at once, others piece by piece, so that none is ever in memory as a whole.

use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;
use balsa_schema::protobuf::Form;
use bytes::{BufMut, BytesMut};
use futures::{StreamExt, TryStreamExt, stream};
use http::StatusCode;
use serde_json::{Value, json};

use super::render;
use crate::body::{self, Answer, BoxError, Part};
use crate::cache::{CachedObject, encode};
use crate::limits;
use crate::negotiate::{Encoding, View, Wanted};
use crate::verbs::list::Listed;

/// What the items are, and how they are wanted.
#[derive(Clone)]
struct Items {
    kind: Arc<Kind>,
    wanted: Wanted,
}

/// A list as an answer.
pub fn answer(kind: &Arc<Kind>, wanted: Wanted, listed: Listed, gzip: bool) -> Result<Answer, ApiError> {
    let metadata = metadata(&listed);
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
    fn json(self, metadata: &Value, objects: Vec<Arc<CachedObject>>, gzip: bool) -> Result<Answer, ApiError> {
        let encoding = self.wanted.encoding;
        let (list_kind, api_version) = match self.wanted.view {
            View::Metadata => ("PartialObjectMetadataList".to_owned(), self.wanted.meta_version.to_owned()),
            View::Object | View::Table(_) => (self.kind.list_kind(), self.kind.api_version()),
        };
        let head = format!(
            "{{\"kind\":\"{list_kind}\",\"apiVersion\":\"{api_version}\",\"metadata\":{metadata},\"items\":["
        );
        let size = head.len() + 2 + json_size(&objects);
        let parts = self.json_parts(head, objects);
        if size <= limits::LIST_CHUNK_BYTES || encoding == Encoding::Yaml {
            let mut out = BytesMut::with_capacity(size);
            parts.for_each(|part| part(&mut out));
            let json = out.freeze();
            let content = if encoding == Encoding::Yaml { render::to_yaml(&json)?.into() } else { json };
            return Ok(body::respond(StatusCode::OK, encoding.media_type(), content));
        }
        Ok(squeezed(body::streamed(encoding.media_type(), body::chunked(parts)), size, gzip))
    }

    fn json_parts(self, head: String, objects: Vec<Arc<CachedObject>>) -> impl Iterator<Item = Part> + Send {
        let start: Part = Box::new(move |out| out.put_slice(head.as_bytes()));
        let end: Part = Box::new(|out| out.put_slice(b"]}"));
        let objects = objects.into_iter().enumerate().map(move |(index, object)| -> Part {
            let items = self.clone();
            Box::new(move |out| {
                if index > 0 {
                    out.put_u8(b',');
                }
                items.write_json(&object, out);
            })
        });
        std::iter::once(start).chain(objects).chain(std::iter::once(end))
    }

    fn write_json(&self, object: &CachedObject, out: &mut BytesMut) {
        match self.wanted.view {
            View::Metadata => out.put_slice(&render::metadata_json(self.wanted.meta_version, object)),
            View::Object | View::Table(_) if self.kind.custom.is_none() => self.write_built_in(object, out),
            View::Object | View::Table(_) if self.kind.is_working_form() => object.write_json(out),
            View::Object | View::Table(_) => out.put_slice(&render::object_json(&self.kind, object)),
        }
    }

    /// Only the list names the type. Otherwise a listed object would not equal a fetched one in Go's typed clients.
    fn write_built_in(&self, object: &CachedObject, out: &mut BytesMut) {
        if !(self.kind.is_working_form() && object.write_json_without_type(out)) {
            let mut value = render::object_value(&self.kind, object);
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
        objects: Vec<Arc<CachedObject>>,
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
            let parts = objects.into_iter().map(move |object| -> Part {
                let (items, form) = (self.clone(), form.clone());
                Box::new(move |out| items.write_item(&form, &object, out).expect("it has been measured"))
            });
            Ok::<_, BoxError>(stream::iter([Ok(head.freeze())]).chain(body::chunked(parts)))
        });
        Ok(squeezed(body::streamed(Encoding::Protobuf.media_type(), chunks.try_flatten()), size, gzip))
    }

    async fn measure(&self, form: &Form, objects: &[Arc<CachedObject>]) -> Result<usize, ApiError> {
        /// Objects measured before others have their turn.
        const AT_A_TIME: usize = 32;
        // The length of another form is not that of the object.
        let remembers = self.wanted.view == View::Object && self.kind.is_working_form();
        let (mut total, mut scratch) = (0, BytesMut::new());
        for some in objects.chunks(AT_A_TIME) {
            for object in some {
                if let Some(known) = object.item_bytes.get().filter(|_| remembers) {
                    total += known;
                    continue;
                }
                scratch.clear();
                self.write_item(form, object, &mut scratch)?;
                total += scratch.len();
                if remembers {
                    object.item_bytes.get_or_init(|| scratch.len());
                }
            }
            tokio::task::yield_now().await;
        }
        Ok(total)
    }

    fn write_item(&self, form: &Form, object: &CachedObject, out: &mut BytesMut) -> Result<(), ApiError> {
        let json = match self.wanted.view {
            View::Metadata => render::metadata_json(self.wanted.meta_version, object),
            View::Object | View::Table(_) => render::object_json(&self.kind, object),
        };
        Ok(form.write_item(&json, out)?)
    }
}

/// Upper bound of what the objects take in JSON.
fn json_size(objects: &[Arc<CachedObject>]) -> usize {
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
