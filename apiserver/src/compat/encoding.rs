//! Released encoders that the server no longer calls.

use bytes::{Bytes, BytesMut};
use futures::Stream;

use crate::body::BoxError;
use crate::limits;

/// Pieces of about a chunk's size, joined from parts that are made one by one.
pub fn chunked<I>(mut parts: I) -> impl Stream<Item = Result<Bytes, BoxError>> + Send
where
    I: Iterator<Item = Part> + Send + 'static,
{
    futures::stream::iter(std::iter::from_fn(move || {
        let mut chunk = BytesMut::with_capacity(limits::LIST_CHUNK_BYTES + 4096);
        while chunk.len() < limits::LIST_CHUNK_BYTES {
            match parts.next() {
                Some(part) => part(&mut chunk),
                None => break,
            }
        }
        (!chunk.is_empty()).then(|| Ok(chunk.freeze()))
    }))
}

/// Writes itself to the end of a chunk.
pub type Part = Box<dyn FnOnce(&mut BytesMut) + Send>;
