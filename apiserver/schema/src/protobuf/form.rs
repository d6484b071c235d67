//! The envelope around messages: objects, lists and watch events of a kind, as clients get them.

use bytes::{BufMut, BytesMut};
use smol_str::SmolStr;

use super::table::{self, Message};
use super::write::{self, close, open, put_bytes, put_head};
use super::{MAGIC, ProtobufError};

/// The field of the envelope that has the message.
const RAW: u32 = 2;
/// The items of every list type; its metadata are field 1.
const ITEMS: u32 = 2;

/// How the objects of a kind are written. After an error the output is as it was before.
#[derive(Clone)]
pub struct Form {
    api_version: SmolStr,
    kind: SmolStr,
    message: &'static Message,
}

impl Form {
    /// None if the kind has no message: custom resources.
    pub fn of(api_version: &str, kind: &str) -> Option<Form> {
        let message = table::message_of(api_version, kind)?;
        Some(Form { api_version: api_version.into(), kind: kind.into(), message })
    }

    /// Appends an object, enveloped.
    pub fn write(&self, json: &[u8], out: &mut BytesMut) -> Result<(), ProtobufError> {
        let before = out.len();
        begin(&self.api_version, &self.kind, out);
        let raw = open(out, RAW);
        self.message(json, before, out)?;
        close(out, raw);
        Ok(())
    }

    /// Appends an object as an item of a list.
    pub fn write_item(&self, json: &[u8], out: &mut BytesMut) -> Result<(), ProtobufError> {
        let before = out.len();
        let item = open(out, ITEMS);
        self.message(json, before, out)?;
        close(out, item);
        Ok(())
    }

    /// Returns an object without an envelope.
    pub fn bare(&self, json: &[u8]) -> Result<Vec<u8>, ProtobufError> {
        let mut item = BytesMut::new();
        self.write_item(json, &mut item)?;
        // An item starts with two varints: its tag and its length.
        Ok(item.splitn(3, u8::is_ascii).last().unwrap_or_default().to_vec())
    }

    /// What precedes the items of a list, which take so many bytes.
    pub fn list_head(
        &self,
        list_kind: &str,
        metadata: &[u8],
        items_bytes: usize,
    ) -> Result<BytesMut, ProtobufError> {
        let mut list_metadata = BytesMut::new();
        let start = open(&mut list_metadata, 1);
        self.checked(write::message(table::list_metadata(), metadata, &mut list_metadata))?;
        close(&mut list_metadata, start);
        let mut out = BytesMut::with_capacity(128 + list_metadata.len());
        begin(&self.api_version, list_kind, &mut out);
        put_head(&mut out, RAW, list_metadata.len() + items_bytes);
        out.put_slice(&list_metadata);
        Ok(out)
    }

    /// Appends the frame of a watch: the length of a `WatchEvent { type = 1, object = 2 { raw = 1 } }`, and that.
    pub fn write_event(&self, word: &str, json: &[u8], out: &mut BytesMut) -> Result<(), ProtobufError> {
        const LENGTH_BYTES: usize = 4;
        let before = out.len();
        out.put_bytes(0, LENGTH_BYTES);
        put_bytes(out, 1, word.as_bytes());
        let (object, raw) = (open(out, 2), open(out, 1));
        if let Err(error) = self.write(json, out) {
            out.truncate(before);
            return Err(error);
        }
        close(out, raw);
        close(out, object);
        let length = u32::try_from(out.len() - before - LENGTH_BYTES).expect("objects have a limit");
        out[before..before + LENGTH_BYTES].copy_from_slice(&length.to_be_bytes());
        Ok(())
    }

    fn message(&self, json: &[u8], before: usize, out: &mut BytesMut) -> Result<(), ProtobufError> {
        let written = self.checked(write::message(self.message, json, out));
        if written.is_err() {
            out.truncate(before);
        }
        written
    }

    fn checked(&self, written: serde_json::Result<()>) -> Result<(), ProtobufError> {
        written.map_err(|error| ProtobufError::Unwritable {
            kind: self.kind.to_string(),
            why: error.to_string(),
        })
    }
}

fn begin(api_version: &str, kind: &str, out: &mut BytesMut) {
    out.put_slice(MAGIC);
    let type_meta = open(out, 1);
    put_bytes(out, 1, api_version.as_bytes());
    put_bytes(out, 2, kind.as_bytes());
    close(out, type_meta);
}
