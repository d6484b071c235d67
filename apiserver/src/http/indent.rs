//! JSON for people: indented while it goes out, without parsing it.
//!
//! Browsers, curl and wget get it unless they say `pretty=false`, others if they say `pretty=true`; so the stock server.

use bytes::{BufMut, Bytes, BytesMut};
use futures::StreamExt;
use http::HeaderMap;
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, USER_AGENT};
use http_body_util::BodyExt;

use crate::body::{self, Answer};
use crate::query::Query;

const PEOPLE: [&[u8]; 3] = [b"curl", b"Wget", b"Mozilla/5.0"];

pub fn is_wanted(headers: &HeaderMap, query: &Query) -> bool {
    match query.text("pretty") {
        "" => {
            let agent = headers.get(USER_AGENT).map_or(&b""[..], |agent| agent.as_bytes());
            PEOPLE.iter().any(|known| agent.starts_with(known))
        }
        flag => matches!(flag, "1" | "t" | "T" | "true" | "TRUE" | "True"),
    }
}

/// The same answer, indented if it is plain JSON.
pub fn answer(answer: Answer) -> Answer {
    let is_json =
        answer.headers().get(CONTENT_TYPE).is_some_and(|ty| ty.as_bytes().starts_with(b"application/json"));
    if !is_json || answer.headers().contains_key(CONTENT_ENCODING) {
        return answer;
    }
    let (mut parts, body) = answer.into_parts();
    parts.headers.remove(CONTENT_LENGTH);
    let mut indent = Indent::default();
    let chunks = body.into_data_stream().map(move |chunk| chunk.map(|chunk| indent.chunk(&chunk)));
    http::Response::from_parts(parts, body::stream(chunks))
}

/// Where in the JSON the writer is; a chunk may end anywhere.
#[derive(Default)]
struct Indent {
    depth: usize,
    in_text: bool,
    is_escaped: bool,
    /// Nothing has followed the last opening bracket yet.
    is_empty: bool,
}

impl Indent {
    fn chunk(&mut self, json: &[u8]) -> Bytes {
        let mut out = BytesMut::with_capacity(json.len() * 2);
        for byte in json {
            self.byte(*byte, &mut out);
        }
        out.freeze()
    }

    fn byte(&mut self, byte: u8, out: &mut BytesMut) {
        if self.in_text {
            out.put_u8(byte);
            self.in_text = byte != b'"' || self.is_escaped;
            self.is_escaped = byte == b'\\' && !self.is_escaped;
            return;
        }
        match byte {
            b' ' | b'\n' | b'\r' | b'\t' => {}
            b':' => out.put_slice(b": "),
            b',' => {
                out.put_u8(byte);
                self.line(out);
            }
            b'}' | b']' => {
                self.depth = self.depth.saturating_sub(1);
                if !std::mem::take(&mut self.is_empty) {
                    self.line(out);
                }
                out.put_u8(byte);
            }
            _ => {
                if std::mem::take(&mut self.is_empty) {
                    self.line(out);
                }
                out.put_u8(byte);
                self.in_text = byte == b'"';
                self.is_empty = matches!(byte, b'{' | b'[');
                self.depth += usize::from(self.is_empty);
            }
        }
    }

    fn line(&self, out: &mut BytesMut) {
        out.put_u8(b'\n');
        out.put_bytes(b' ', 2 * self.depth);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_is_indented_wherever_it_is_cut() {
        let value = serde_json::json!({
            "a": [1, { "b": {} }, []], "c": "with \"{quotes}\", \\ and: more", "d": { "e": null, "f": "\\" },
        });
        let json = value.to_string();
        let expect = serde_json::to_string_pretty(&value).expect("JSON");
        for cut in 0..json.len() {
            let mut indent = Indent::default();
            let (head, tail) = json.as_bytes().split_at(cut);
            assert_eq!([indent.chunk(head), indent.chunk(tail)].concat(), expect.as_bytes());
        }
    }
}
