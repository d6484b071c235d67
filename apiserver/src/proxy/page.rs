//! The body of a proxied page: held until it is whole, then sent with its links led through the proxy.

use std::io::Read;

use balsa_cel as cel;
use balsa_schema::error::ApiError;
use bytes::{Bytes, BytesMut};
use futures::{StreamExt, stream};
use http::HeaderMap;
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE};
use http_body_util::BodyExt;

use super::links::Links;
use crate::body::{self, Answer};
use crate::limits;
use crate::sharing::Share;

/// Anything but HTML passes as it comes; so do pages that are too large, or compressed in a way that is not known. What is held
/// is charged to `memory` until it has been sent; 429 beyond that share.
pub async fn with_links(answer: Answer, links: &Links, mut memory: Share) -> Result<Answer, ApiError> {
    let Some(packing) = packing(answer.headers()) else { return Ok(answer) };
    let (mut parts, incoming) = answer.into_parts();
    let mut rest = incoming.into_data_stream();
    let mut page = BytesMut::new();
    while page.len() <= limits::PROXIED_PAGE_BYTES {
        match rest.next().await {
            Some(Ok(chunk)) => {
                memory.grow(chunk.len())?;
                page.extend_from_slice(&chunk);
            }
            Some(Err(error)) => {
                let why = format!("error trying to reach service: {error}");
                return Err(ApiError::service_unavailable(why));
            }
            None => {
                let page = page.freeze();
                let rewritten =
                    cel::aside(|| unpacked(packing, &page).map(|plain| links.rewrite_page(&plain)));
                let Some(rewritten) = rewritten else {
                    return Ok(Answer::from_parts(parts, body::full(charged(page, memory))));
                };
                memory.grow(rewritten.len().saturating_sub(page.len()))?;
                parts.headers.remove(CONTENT_LENGTH);
                parts.headers.remove(CONTENT_ENCODING);
                return Ok(Answer::from_parts(parts, body::full(charged(rewritten.into(), memory))));
            }
        }
    }
    let begun = stream::once(std::future::ready(Ok(charged(page.freeze(), memory))));
    Ok(Answer::from_parts(parts, body::stream(begun.chain(rest))))
}

/// The share goes with the bytes, which the connection keeps for a client that does not read.
fn charged(bytes: Bytes, share: Share) -> Bytes {
    struct Charged {
        bytes: Bytes,
        _share: Share,
    }
    impl AsRef<[u8]> for Charged {
        fn as_ref(&self) -> &[u8] {
            &self.bytes
        }
    }
    Bytes::from_owner(Charged { bytes, _share: share })
}

#[derive(Clone, Copy)]
enum Packing {
    Plain,
    Gzip,
}

/// None: no page, or one that cannot be unpacked.
fn packing(headers: &HeaderMap) -> Option<Packing> {
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let is_page = text(CONTENT_TYPE).split(';').next().unwrap_or_default().trim() == "text/html";
    match text(CONTENT_ENCODING) {
        "" if is_page => Some(Packing::Plain),
        "gzip" if is_page => Some(Packing::Gzip),
        _ => None,
    }
}

/// None if it is damaged or too large.
fn unpacked(packing: Packing, page: &Bytes) -> Option<Bytes> {
    match packing {
        Packing::Plain => Some(page.clone()),
        Packing::Gzip => {
            let mut plain = Vec::new();
            let most = limits::PROXIED_PAGE_BYTES as u64;
            flate2::read::GzDecoder::new(page.as_ref()).take(most + 1).read_to_end(&mut plain).ok()?;
            (plain.len() <= limits::PROXIED_PAGE_BYTES).then(|| Bytes::from(plain))
        }
    }
}

#[cfg(test)]
mod tests {
    use http::StatusCode;

    use super::*;
    use crate::sharing::{Budget, Consumer};

    #[tokio::test]
    async fn a_page_is_charged_until_it_has_been_sent() {
        let budget = Budget::shared("bytes", 4000);
        let links = Links { prefix: "/p".into(), target: "pod".into(), asked: "api".into() };
        let page = |user: &str| {
            let answer = body::respond(StatusCode::OK, "text/html", vec![b'a'; 600]);
            with_links(answer, &links, budget.open(Consumer::named(user)))
        };
        let unread = page("jane").await.expect("a page");
        assert_eq!(page("jane").await.expect_err("her share is used up").code(), 429);
        page("joe").await.expect("another user has room");
        drop(unread);
        page("jane").await.expect("room again");
    }
}
