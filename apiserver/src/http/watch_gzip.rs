//! Compresses a watch that starts with a list. Each chunk is deflated by itself, so an idle watch holds no compressor.

use std::io::Write;

use bytes::Bytes;
use flate2::write::DeflateEncoder;
use flate2::{Compression, Crc};
use futures::{StreamExt, stream};
use http::header::{CONTENT_ENCODING, VARY};
use http::{HeaderValue, Response};
use http_body_util::BodyExt;

use crate::body::{self, Answer};

/// RFC 1952 §2.3, without a name or a time.
const HEADER: &[u8] = &[0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];
/// A single event is not worth setting up a compressor.
const DEFLATE_FROM_BYTES: u16 = 16 << 10;

pub fn compress(answer: Answer) -> Answer {
    let (mut head, plain) = answer.into_parts();
    head.headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    head.headers.insert(VARY, HeaderValue::from_static("Accept-Encoding"));
    let blocks = stream::unfold(Some((plain.into_data_stream(), Crc::new())), |state| async move {
        let (mut plain, mut crc) = state?;
        let Some(chunk) = plain.next().await else {
            let end =
                [&stored_header(true, 0)[..], &crc.sum().to_le_bytes(), &crc.amount().to_le_bytes()].concat();
            return Some((Ok(end.into()), None));
        };
        let block = chunk.inspect(|chunk| crc.update(chunk)).map(|chunk| deflate(&chunk).into());
        Some((block, Some((plain, crc))))
    });
    Response::from_parts(head, body::stream(stream::iter([Ok(Bytes::from_static(HEADER))]).chain(blocks)))
}

/// Ends with an empty block, at which the reader hands over what it has.
fn deflate(chunk: &[u8]) -> Vec<u8> {
    if let Ok(length @ ..DEFLATE_FROM_BYTES) = u16::try_from(chunk.len()) {
        return [&stored_header(false, length), chunk, &stored_header(false, 0)].concat();
    }
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(chunk).and_then(|()| encoder.flush_finish()).expect("a vector takes all")
}

/// RFC 1951 §3.2.4.
fn stored_header(is_last: bool, length: u16) -> [u8; 5] {
    let [low, high] = length.to_le_bytes();
    [is_last.into(), low, high, !low, !high]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_chunk_can_be_read_before_the_next_arrives() {
        let chunks = [100_000, 1, 20_000].map(|length| Bytes::from(vec![b'a'; length]));
        let mut sent = compress(body::streamed("text/plain", stream::iter(chunks.map(Ok))))
            .into_body()
            .into_data_stream();
        let (mut reader, mut read) = (flate2::write::GzDecoder::new(Vec::new()), Vec::new());
        while let Some(piece) = sent.next().await.map(Result::unwrap) {
            assert!(piece.len() < 2000);
            reader.write_all(&piece).and_then(|()| reader.flush()).unwrap();
            read.push(reader.get_ref().len());
        }
        assert_eq!(read, [0, 100_000, 100_001, 120_001, 120_001]);
        reader.finish().unwrap();
    }
}
