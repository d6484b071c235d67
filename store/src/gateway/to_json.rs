//! A message as JSON: the field names of the `.proto`, defaults left out, and strings as Go writes them.

use std::io::{self, Write};

use balsa_wire::etcd::etcdserverpb::RangeResponse;
use balsa_wire::etcd::mvccpb::KeyValue;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use prost::Message;
use prost_reflect::{DynamicMessage, MessageDescriptor, SerializeOptions};
use serde::Serialize;
use serde_json::Serializer;
use serde_json::ser::Formatter;

pub fn message(descriptor: MessageDescriptor, message: Bytes) -> io::Result<String> {
    if descriptor.full_name() == "etcdserverpb.RangeResponse" {
        return range(descriptor, message);
    }
    reflected(descriptor, message)
}

fn reflected(descriptor: MessageDescriptor, message: Bytes) -> io::Result<String> {
    let message = DynamicMessage::decode(descriptor, message)?;
    let mut json = Serializer::with_formatter(Vec::new(), HtmlSafe);
    message.serialize_with_options(&mut json, &SerializeOptions::new().use_proto_field_name(true))?;
    String::from_utf8(json.into_inner()).map_err(io::Error::other)
}

/// Writes the rows of a list without reflection, which would take most of the request's time.
fn range(descriptor: MessageDescriptor, message: Bytes) -> io::Result<String> {
    let mut json = String::with_capacity(message.len() * 2);
    let RangeResponse { header, kvs, more, count } = RangeResponse::decode(message)?;
    let head = reflected(descriptor, RangeResponse { header, ..Default::default() }.encode_to_vec().into())?;
    json.push_str(head.strip_suffix('}').expect("a message is an object"));
    if !kvs.is_empty() {
        name("kvs", &mut json);
        for (at, kv) in kvs.iter().enumerate() {
            json.push(if at == 0 { '[' } else { ',' });
            row(kv, &mut json);
        }
        json.push(']');
    }
    if more {
        name("more", &mut json);
        json.push_str("true");
    }
    number("count", count, &mut json);
    json.push('}');
    Ok(json)
}

fn row(KeyValue { key, create_revision, mod_revision, version, value, lease }: &KeyValue, json: &mut String) {
    json.push('{');
    bytes("key", key, json);
    number("create_revision", *create_revision, json);
    number("mod_revision", *mod_revision, json);
    number("version", *version, json);
    bytes("value", value, json);
    number("lease", *lease, json);
    json.push('}');
}

fn name(name: &str, json: &mut String) {
    json.extend([if json.ends_with('{') { "\"" } else { ",\"" }, name, "\":"]);
}

fn number(field: &str, number: i64, json: &mut String) {
    if number != 0 {
        name(field, json);
        json.extend(["\"", &number.to_string(), "\""]);
    }
}

fn bytes(field: &str, bytes: &[u8], json: &mut String) {
    if !bytes.is_empty() {
        name(field, json);
        json.push('"');
        STANDARD.encode_string(bytes, json);
        json.push('"');
    }
}

/// Returns `text` as a JSON string, with its quotes.
pub fn string(text: &str) -> String {
    let mut json = Serializer::with_formatter(Vec::new(), HtmlSafe);
    text.serialize(&mut json).expect("a vector takes every write");
    String::from_utf8(json.into_inner()).expect("JSON is UTF-8")
}

/// Also escapes the characters that have a meaning in HTML or end a line in JavaScript.
struct HtmlSafe;

impl Formatter for HtmlSafe {
    fn write_string_fragment<W: ?Sized + Write>(&mut self, writer: &mut W, fragment: &str) -> io::Result<()> {
        // Most fragments are base64, and this loop without an exit is vectorised.
        if !fragment.bytes().fold(false, |found, byte| found | matches!(byte, b'<' | b'>' | b'&' | 0xe2)) {
            return writer.write_all(fragment.as_bytes());
        }
        fragment.chars().try_for_each(|letter| match letter {
            '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => write!(writer, "\\u{:04x}", u32::from(letter)),
            letter => write!(writer, "{letter}"),
        })
    }
}

#[cfg(test)]
mod tests {
    use balsa_wire::etcd::etcdserverpb::ResponseHeader;
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::gateway::schema;

    proptest! {
        #[test]
        fn a_list_is_written_as_reflection_writes_it(
            revision in proptest::option::of(0i64..2),
            rows in vec((vec(any::<u8>(), 0..3), [-1i64..2, 0..2, 0..2, -1..2], vec(any::<u8>(), 0..5)), 0..3),
            more: bool,
            count in 0i64..2,
        ) {
            let kvs = rows.into_iter().map(|(key, [create_revision, mod_revision, version, lease], value)| {
                KeyValue { key: key.into(), create_revision, mod_revision, version, value: value.into(), lease }
            });
            let header = revision.map(|revision| ResponseHeader { revision, ..Default::default() });
            let list = Bytes::from(RangeResponse { header, kvs: kvs.collect(), more, count }.encode_to_vec());
            let descriptor = schema::method("etcdserverpb.KV/Range").unwrap().output();
            prop_assert_eq!(range(descriptor.clone(), list.clone())?, reflected(descriptor, list)?);
        }
    }
}
