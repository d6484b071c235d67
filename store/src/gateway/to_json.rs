//! A message as JSON: the field names of the `.proto`, defaults left out, and strings as Go writes them.

use std::io::{self, Write};

use bytes::Bytes;
use prost_reflect::{DynamicMessage, MessageDescriptor, SerializeOptions};
use serde::Serialize;
use serde_json::Serializer;
use serde_json::ser::Formatter;

pub fn message(descriptor: MessageDescriptor, message: Bytes) -> io::Result<String> {
    let message = DynamicMessage::decode(descriptor, message)?;
    let mut json = Serializer::with_formatter(Vec::new(), HtmlSafe);
    message.serialize_with_options(&mut json, &SerializeOptions::new().use_proto_field_name(true))?;
    String::from_utf8(json.into_inner()).map_err(io::Error::other)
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
