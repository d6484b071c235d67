//! Watch events to bytes: lines of JSON, or frames of protobuf.
//!
//! JSON is copied from the cache. The frame of an event is made once for all watchers that see the object itself; other views are made for each watcher.

use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;
use balsa_schema::protobuf::Form;
use bytes::{BufMut, Bytes, BytesMut};
use serde_json::{Value, json};

use super::render;
use crate::cache::EventKind;
use crate::cache::object::ApiObject;
use crate::negotiate::{ACCEPTED_STREAMS, Encoding, View, Wanted};
use crate::operations::watch::Given;

/// How one watcher is told.
pub struct Events {
    kind: Arc<Kind>,
    wanted: Wanted,
    /// `Some` for protobuf.
    form: Option<Form>,
    /// Column definitions go out once.
    table_started: bool,
}

impl Events {
    pub fn new(kind: Arc<Kind>, wanted: Wanted) -> Result<Events, ApiError> {
        if !wanted.encoding.has_streams() {
            return Err(ApiError::not_acceptable(ACCEPTED_STREAMS));
        }
        let form = match wanted.encoding {
            Encoding::Protobuf => Some(render::form(&kind, wanted.view)?),
            Encoding::Json | Encoding::Yaml => None,
        };
        Ok(Events { kind, wanted, form, table_started: false })
    }

    pub fn content_type(&self) -> &'static str {
        match self.form {
            Some(_) => "application/vnd.kubernetes.protobuf;stream=watch",
            None => "application/json",
        }
    }

    pub(crate) fn append(&mut self, given: &Given, out: &mut BytesMut) -> Result<(), ApiError> {
        match given {
            Given::InitialEnd(revision) => self.write_bookmark(*revision, true, out),
            Given::Initial(object) => self.write_object(EventKind::Added, object, out),
            Given::Converted(kind, object) => self.write_object(*kind, object, out),
            Given::Event(kind, event) => {
                let plain = self.wanted.view == View::Object && self.kind.is_working_form();
                if plain && (*kind != EventKind::Deleted || event.kind == EventKind::Deleted) {
                    match &self.form {
                        None => crate::cache::window::write_watch_line(kind.word(), &event.object, out),
                        Some(form) => out.put_slice(&event.frame(*kind, form)?),
                    }
                } else if let Some(object) = given.object() {
                    self.write_object(*kind, &object, out)?;
                }
                Ok(())
            }
        }
    }

    fn write_object(
        &mut self,
        kind: EventKind,
        object: &ApiObject,
        out: &mut BytesMut,
    ) -> Result<(), ApiError> {
        let json = match self.wanted.view {
            View::Object => render::json_of(&self.kind, object),
            View::Metadata => render::metadata_of(self.wanted.meta_version, object),
            View::Table(include) => {
                let metadata = json!({ "resourceVersion": object.revision.to_string() });
                let with_columns = !std::mem::replace(&mut self.table_started, true);
                let table = render::table_of(&self.kind, &[object.value()], include, metadata, with_columns);
                render::table_in(self.wanted, table).to_string().into()
            }
        };
        self.put(kind.word(), &json, out)
    }

    pub fn write_bookmark(
        &self,
        revision: u64,
        initial_end: bool,
        out: &mut BytesMut,
    ) -> Result<(), ApiError> {
        let mut metadata = json!({ "resourceVersion": revision.to_string(), "creationTimestamp": null });
        if initial_end {
            metadata["annotations"] = json!({ "k8s.io/initial-events-end": "true" });
        }
        let meta_version = self.wanted.meta_version;
        let object: Value = match self.wanted.view {
            View::Object => json!({
                "kind": self.kind.kind.as_str(), "apiVersion": self.kind.api_version(), "metadata": metadata,
            }),
            View::Metadata => json!({
                "kind": "PartialObjectMetadata", "apiVersion": meta_version, "metadata": metadata,
            }),
            // A Table cannot have annotations, so clients read them from its one row.
            View::Table(include) => {
                let row = json!({
                    "kind": self.kind.kind.as_str(), "apiVersion": self.kind.api_version(), "metadata": metadata,
                });
                let list = json!({ "resourceVersion": revision.to_string() });
                render::table_in(
                    self.wanted,
                    render::table_of(&self.kind, &[row], include, list, !self.table_started),
                )
            }
        };
        self.put("BOOKMARK", object.to_string().as_bytes(), out)
    }

    /// The last that a watcher is told, if it is ended before its time.
    pub fn error(&self, error: &ApiError) -> Bytes {
        let status = error.status().to_json();
        let mut out = BytesMut::new();
        match Form::of("v1", "Status").filter(|_| self.form.is_some()) {
            Some(form) => form.write_event("ERROR", &status, &mut out).expect("a Status has a message"),
            None => write_line("ERROR", &status, &mut out),
        }
        out.freeze()
    }

    fn put(&self, word: &str, object: &[u8], out: &mut BytesMut) -> Result<(), ApiError> {
        match &self.form {
            Some(form) => Ok(form.write_event(word, object, out)?),
            None => {
                write_line(word, object, out);
                Ok(())
            }
        }
    }
}

fn write_line(word: &str, object: &[u8], out: &mut BytesMut) {
    out.put_slice(b"{\"type\":\"");
    out.put_slice(word.as_bytes());
    out.put_slice(b"\",\"object\":");
    out.put_slice(object);
    out.put_slice(b"}\n");
}
