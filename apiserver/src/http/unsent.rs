//! Charges a response to its client until it has been written to the socket.
//!
//! A client that stops reading keeps one chunk of each open response in memory, and can have millions of them. Each chunk carries
//! its share of the budget, which is released when the connection drops the bytes.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use balsa_schema::error::ApiError;
use bytes::Bytes;
use http_body::{Body as _, Frame, SizeHint};
use http_body_util::BodyExt;

use crate::body::{Answer, Body, BoxError};
use crate::limits::OPEN_RESPONSE_BYTES;
use crate::request::User;
use crate::sharing::{Budget, Consumer, Share};

/// Fails with 429 if the user has no room left. A stream that runs out of room later is reset.
pub(crate) fn charged(answer: Answer, budget: &Budget, user: &User) -> Result<Answer, ApiError> {
    let consumer = Consumer::of(user);
    let size = answer.body().size_hint().exact().map(|size| usize::try_from(size).unwrap_or(usize::MAX));
    let is_whole = size.is_some();
    let share = Some(budget.take(consumer.clone(), OPEN_RESPONSE_BYTES.saturating_add(size.unwrap_or(0)))?);
    Ok(answer.map(|body| Charged { body, budget: budget.clone(), consumer, share, is_whole }.boxed_unsync()))
}

struct Charged {
    body: Body,
    budget: Budget,
    consumer: Consumer,
    /// For the open response and its small chunks.
    share: Option<Share>,
    /// The body is one chunk, which `share` covers.
    is_whole: bool,
}

struct Chunk {
    bytes: Bytes,
    _share: Share,
}

impl Charged {
    fn charge(&mut self, bytes: Bytes) -> Result<Bytes, ApiError> {
        let share = match self.share.take_if(|_| self.is_whole) {
            Some(share) => share,
            None if bytes.len() <= OPEN_RESPONSE_BYTES => return Ok(bytes),
            None => self.budget.take(self.consumer.clone(), bytes.len())?,
        };
        Ok(Bytes::from_owner(Chunk { bytes, _share: share }))
    }
}

impl http_body::Body for Charged {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        Poll::Ready(frame.map(|frame| match frame?.into_data() {
            Ok(bytes) => Ok(Frame::data(self.charge(bytes)?)),
            Err(trailers) => Ok(trailers),
        }))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl AsRef<[u8]> for Chunk {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use http::{Response, StatusCode};

    use super::*;
    use crate::body;

    const CHUNK: usize = 4 * OPEN_RESPONSE_BYTES;

    /// A tenant gets a quarter: room for one open response and two chunks.
    fn budget() -> Budget {
        Budget::shared("bytes", 4 * (OPEN_RESPONSE_BYTES + 2 * CHUNK))
    }

    fn user(name: &str) -> User {
        User { name: name.to_owned(), ..User::default() }
    }

    #[tokio::test]
    async fn a_stream_ends_when_its_unread_chunks_fill_the_share() {
        let chunks = futures::stream::repeat_with(|| Ok(Bytes::from(vec![0; CHUNK])));
        let answer = charged(Response::new(body::stream(chunks)), &budget(), &user("a"));
        let mut body = answer.expect("room").into_body();
        let mut next = async || body.frame().await.expect("an endless stream");
        for _ in 0..10 {
            next().await.expect("the chunk before it was written");
        }
        let _unread = [next().await.expect("room"), next().await.expect("room")];
        assert!(next().await.is_err());
    }

    #[tokio::test]
    async fn a_whole_response_is_charged_until_its_bytes_are_dropped() {
        let budget = budget();
        let ask = |name| charged(body::json(StatusCode::OK, vec![0; CHUNK]), &budget, &user(name));
        let mut body = ask("a").expect("room").into_body();
        assert_eq!(body.size_hint().exact(), Some(CHUNK as u64));
        let unread = body.frame().await;
        drop(body);
        assert_eq!(ask("a").expect_err("no room").code(), 429);
        assert!(ask("b").is_ok());
        drop(unread);
        assert!(ask("a").is_ok());
    }
}
