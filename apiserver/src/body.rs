//! Reads request bodies within their limits and builds responses.

use std::io::Write;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use balsa_schema::error::ApiError;
use bytes::{Bytes, BytesMut};
use flate2::Compression;
use flate2::write::GzEncoder;
use futures::{Stream, StreamExt, TryStreamExt};
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HeaderValue, VARY};
use http::{Response, StatusCode};
use http_body::{Frame, SizeHint};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, Limited, StreamBody};
use tokio::sync::Semaphore;

use crate::limits;
use crate::request::User;
use crate::sharing::{Budget, Consumer, Share};

pub use crate::compat::encoding::{Part, chunked};

pub type BoxError = Box<dyn std::error::Error + Send + Sync>;
pub type Body = UnsyncBoxBody<Bytes, BoxError>;
pub type Answer = Response<Body>;

pub fn full(bytes: impl Into<Bytes>) -> Body {
    Full::new(bytes.into()).map_err(|never| match never {}).boxed_unsync()
}

pub fn stream<S>(chunks: S) -> Body
where
    S: Stream<Item = Result<Bytes, BoxError>> + Send + 'static,
{
    StreamBody::new(chunks.map_ok(Frame::data)).boxed_unsync()
}

pub fn respond(code: StatusCode, content_type: &'static str, bytes: impl Into<Bytes>) -> Answer {
    let mut response = Response::new(full(bytes));
    *response.status_mut() = code;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

pub(crate) fn streamed(
    content_type: &'static str,
    chunks: impl Stream<Item = Result<Bytes, BoxError>> + Send + 'static,
) -> Answer {
    let mut answer = Response::new(stream(chunks));
    answer.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    answer
}

pub fn json(code: StatusCode, bytes: impl Into<Bytes>) -> Answer {
    respond(code, "application/json", bytes)
}

pub fn text(code: StatusCode, bytes: impl Into<Bytes>) -> Answer {
    respond(code, "text/plain; charset=utf-8", bytes)
}

/// Keeps `held` until the body has been sent or dropped.
pub(crate) fn holding(answer: Answer, held: impl Send + Unpin + 'static) -> Answer {
    answer.map(|body| Holding { body, _held: held }.boxed_unsync())
}

struct Holding<T> {
    body: Body,
    _held: T,
}

impl<T: Unpin> http_body::Body for Holding<T> {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// Memory for the request bodies that are arriving, shared by all of a server's authorized requests.
///
/// A body takes what has arrived of it from its sender's share, and gives it back when its request is served or refused. One that
/// never ends is given up after a while.
pub struct Arriving {
    budget: Budget,
    sender: Consumer,
}

/// A complete body. It takes up room until the request has its place among those that are served.
#[derive(Debug)]
pub struct Arrived<'r> {
    bytes: Bytes,
    _share: Share,
    _of: PhantomData<&'r Arriving>,
}

impl Arrived<'_> {
    pub fn into_bytes(self) -> Bytes {
        self.bytes
    }

    /// For a request that keeps the room until it is answered.
    pub fn bytes(&self) -> Bytes {
        self.bytes.clone()
    }
}

impl Default for Arriving {
    fn default() -> Self {
        let budget = Budget::shared("memory for request bodies", limits::ARRIVING_BODIES_BYTES);
        Arriving { budget, sender: Consumer::of(&User::apiserver()) }
    }
}

impl Arriving {
    /// The same memory, charged to `user`.
    pub(crate) fn sent_by(&self, user: &User) -> Arriving {
        Arriving { budget: self.budget.clone(), sender: Consumer::of(user) }
    }

    /// The whole request body; 413 beyond the limit of one, 429 beyond the sender's share.
    pub async fn read<B>(&self, body: B) -> Result<Arrived<'_>, ApiError>
    where
        B: http_body::Body<Data = Bytes>,
        B::Error: Into<BoxError>,
    {
        self.read_up_to(limits::REQUEST_BODY_BYTES, body).await
    }

    pub async fn read_up_to<B>(&self, most_bytes: usize, body: B) -> Result<Arrived<'_>, ApiError>
    where
        B: http_body::Body<Data = Bytes>,
        B::Error: Into<BoxError>,
    {
        let mut body = std::pin::pin!(body);
        let share = self.budget.open(self.sender.clone());
        let (bytes, share) = read_head(body.as_mut(), most_bytes, share).await?;
        if bytes.len() > most_bytes {
            drop((bytes, share));
            drain(body).await;
            return Err(ApiError::request_entity_too_large(most_bytes));
        }
        Ok(Arrived { bytes, _share: share, _of: PhantomData })
    }
}

/// Reads to the end of the body, or until more than `most_bytes` have arrived. Charges each byte to `share`.
pub(crate) async fn read_head<B>(
    mut body: Pin<&mut B>,
    most_bytes: usize,
    mut share: Share,
) -> Result<(Bytes, Share), ApiError>
where
    B: http_body::Body<Data = Bytes>,
    B::Error: Into<BoxError>,
{
    let collect = async {
        let mut collected = BytesMut::new();
        while collected.len() <= most_bytes {
            let Some(frame) = body.frame().await else { break };
            let frame = frame.map_err(|error| {
                let error: BoxError = error.into();
                ApiError::bad_request(format!("cannot read the request body: {error}"))
            })?;
            let Ok(data) = frame.into_data() else { continue };
            share.grow(data.len())?;
            collected.extend_from_slice(&data);
        }
        Ok::<_, ApiError>(collected.freeze())
    };
    let collected = tokio::time::timeout(limits::REQUEST_TIMEOUT, collect).await;
    match collected.map_err(|_| timed_out())? {
        Ok(bytes) => Ok((bytes, share)),
        Err(error) => {
            drop(share);
            // Refused, not broken off: the client is still sending.
            if error.code() == 429 {
                drain(body).await;
            }
            Err(error)
        }
    }
}

pub(crate) fn timed_out() -> ApiError {
    ApiError::timeout("request did not complete within the allotted timeout")
}

/// Reads and forgets what a client still sends, within bounds. An answer that overtakes an unread body resets the
/// HTTP/2 stream, and clients such as curl then report the reset in place of the answer.
///
/// Refused callers pay for nothing, so under a flood they get the reset: thousands of waiting requests would hold memory, and
/// delay everybody when they end together.
pub async fn drain<B>(body: B)
where
    B: http_body::Body<Data = Bytes>,
    B::Error: Into<BoxError>,
{
    static DRAINING: Semaphore = Semaphore::const_new(limits::DRAINED_BODIES);
    drain_within(&DRAINING, body).await;
}

async fn drain_within(permits: &Semaphore, body: impl http_body::Body<Data = Bytes, Error: Into<BoxError>>) {
    let Ok(_permit) = permits.try_acquire() else { return };
    let mut body = std::pin::pin!(Limited::new(body, limits::DRAINED_BODY_BYTES));
    let rest = async { while let Some(Ok(_)) = body.frame().await {} };
    // Out of patience is as good as read: the client is told in either case.
    let _ = tokio::time::timeout(limits::DRAIN_TIMEOUT, rest).await;
}

/// Compresses a complete or streamed body, if it is worth it; the caller knows that the client accepts gzip.
pub fn gzip(answer: Answer, size_bytes: usize) -> Answer {
    if size_bytes < limits::GZIP_FROM_BYTES {
        return answer;
    }
    let (mut parts, body) = answer.into_parts();
    parts.headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    parts.headers.insert(VARY, HeaderValue::from_static("Accept-Encoding"));
    parts.headers.remove(CONTENT_LENGTH);
    let encoder = Some(GzEncoder::new(Vec::new(), Compression::fast()));
    let chunks =
        futures::stream::unfold((body.into_data_stream(), encoder), |(mut body, encoder)| async move {
            let mut encoder = encoder?;
            loop {
                match body.next().await {
                    Some(Ok(chunk)) => {
                        if let Err(error) = encoder.write_all(&chunk) {
                            return Some((Err(error.into()), (body, None)));
                        }
                        let ready = std::mem::take(encoder.get_mut());
                        if !ready.is_empty() {
                            return Some((Ok(Bytes::from(ready)), (body, Some(encoder))));
                        }
                    }
                    Some(Err(error)) => return Some((Err(error), (body, None))),
                    None => {
                        let rest = encoder.finish().map(Bytes::from).map_err(Into::into);
                        return Some((rest, (body, None)));
                    }
                }
            }
        });
    Response::from_parts(parts, stream(chunks))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sent(size_bytes: usize) -> impl http_body::Body<Data = Bytes, Error = BoxError> {
        let pieces = std::iter::repeat_n(Bytes::from(vec![b' '; 1024]), size_bytes / 1024);
        stream(futures::stream::iter(pieces.map(Ok)))
    }

    /// Sends that much, and then nothing more.
    fn stalled(size_bytes: usize) -> impl http_body::Body<Data = Bytes, Error = BoxError> {
        let piece = futures::stream::iter([Ok(Bytes::from(vec![b' '; size_bytes]))]);
        stream(piece.chain(futures::stream::pending()))
    }

    #[tokio::test(start_paused = true)]
    async fn bodies_that_never_arrive_hold_up_nobody() {
        let arriving = Arriving::default();
        let mut waiting: Vec<_> = (0..10_000).map(|_| Box::pin(arriving.read(stalled(0)))).collect();
        for read in &mut waiting {
            assert!(futures::poll!(read).is_pending());
        }
        assert_eq!(arriving.read(sent(4096)).await.expect("a body").bytes().len(), 4096);
        let gave_up = waiting.pop().expect("one of them").await.expect_err("no body");
        assert_eq!((gave_up.code(), gave_up.reason()), (504, "Timeout"));
    }

    #[tokio::test(start_paused = true)]
    async fn at_most_128_refused_requests_wait_for_their_bodies() {
        // The semaphore of `drain` is shared with the tests that run at the same time.
        let permits = Semaphore::new(limits::DRAINED_BODIES);
        let refused = || Box::pin(drain_within(&permits, stalled(1)));
        let mut waiting: Vec<_> = (0..128).map(|_| refused()).collect();
        for request in &mut waiting {
            assert!(futures::poll!(request).is_pending());
        }
        assert!(futures::poll!(refused()).is_ready(), "one more is answered at once");
        waiting.pop().expect("one of them").await;
        assert!(futures::poll!(refused()).is_pending(), "a timeout makes room");
    }

    #[test]
    fn bodies_are_unwind_safe() {
        fn check<T: std::panic::UnwindSafe + std::panic::RefUnwindSafe>() {}
        check::<(Arriving, Arrived<'_>)>();
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_bodies_use_up_only_their_senders_share() {
        let all = Arriving::default();
        let [jane, joe] =
            ["jane", "joe"].map(|name| all.sent_by(&User { name: name.into(), ..User::default() }));
        let largest = limits::REQUEST_BODY_BYTES;
        let mut waiting: Vec<_> = (0..64).map(|_| Box::pin(jane.read(stalled(largest)))).collect();
        for read in &mut waiting {
            assert!(futures::poll!(read).is_pending());
        }
        assert_eq!(jane.read(sent(1024)).await.expect_err("no room").code(), 429);
        joe.read(sent(largest)).await.expect("another user has room");
        drop(waiting);
        jane.read(sent(largest)).await.expect("room again");
        assert_eq!(jane.read(sent(largest + 1024)).await.expect_err("too large").code(), 413);
    }
}
