//! Feeds [`RpcStats`]: stands before the services and looks at what goes in and out. It also [rewords](wording) the library's
//! own refusals.
//!
//! A call is finished when its trailers went out; one whose body is dropped before was cancelled by its client.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use futures::FutureExt;
use futures::future::BoxFuture;
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body::{Body as HttpBody, Frame, SizeHint};
use tonic::body::Body;
use tonic::{Code, Status};
use tower::{Layer, Service};

use super::client_version;
use super::frames::Frames;
use super::rpc_stats::{Bytes, Method, RpcStats};
use super::wording;

#[derive(Clone)]
pub struct Observe {
    pub stats: RpcStats,
}

impl<S> Layer<S> for Observe {
    type Service = Observed<S>;

    fn layer(&self, inner: S) -> Observed<S> {
        Observed { stats: self.stats.clone(), inner }
    }
}

#[derive(Clone)]
pub struct Observed<S> {
    stats: RpcStats,
    inner: S,
}

impl<S> Service<Request<Body>> for Observed<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let Some(method) = self.stats.method(request.uri().path()) else {
            let (stats, path) = (self.stats.clone(), request.uri().path().to_owned());
            let named = move |response| wording::unknown(response, &path, |service| stats.serves(service));
            return self.inner.call(request).map(|answer| answer.map(named)).boxed();
        };
        method.started.fetch_add(1, Ordering::Relaxed);
        self.stats.versions.count(method.kind, client_version::of(request.headers()));
        let (method, bytes) = (method.clone(), self.stats.bytes.clone());
        let count = Count { method: method.clone(), bytes: bytes.clone(), frames: Frames::default() };
        let traceparent = request.headers().get("traceparent").cloned();
        let request = request.map(|inner| Body::new(Incoming { inner, count }));
        let count = Count { method, bytes, frames: Frames::default() };
        let call = Call { count, slow: self.stats.slow, began: Instant::now(), code: None, traceparent };
        let answer = self.inner.call(request);
        answer.map(|answer| answer.map(|response| call.watch(response))).boxed()
    }
}

/// One direction of a call.
struct Count {
    method: Arc<Method>,
    bytes: Arc<Bytes>,
    frames: Frames,
}

/// One call under way; counted as finished when it is dropped. It counts what is sent.
struct Call {
    count: Count,
    slow: Duration,
    began: Instant,
    code: Option<Code>,
    traceparent: Option<HeaderValue>,
}

impl Call {
    fn watch(mut self, response: Response<Body>) -> Response<Body> {
        let response = wording::reworded(response);
        self.code = code(response.headers());
        response.map(|inner| Body::new(Outgoing { inner, call: self }))
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        let took = self.began.elapsed();
        // Only a slow call is logged, so no other pays for a span.
        let traced = self.traceparent.as_ref().filter(|_| took > self.slow).and_then(trace_id);
        let _span = traced.map(|trace_id| tracing::error_span!("call", trace_id).entered());
        self.count.method.finished(self.code.unwrap_or(Code::Cancelled), took, self.slow);
    }
}

/// The header is `version-trace-span-flags` (W3C Trace Context).
fn trace_id(traceparent: &HeaderValue) -> Option<&str> {
    traceparent.to_str().ok()?.split('-').nth(1).filter(|id| id.len() == 32)
}

fn code(headers: &HeaderMap) -> Option<Code> {
    headers.get(Status::GRPC_STATUS).map(|code| Code::from_bytes(code.as_bytes()))
}

struct Incoming {
    inner: Body,
    count: Count,
}

impl HttpBody for Incoming {
    type Data = bytes::Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<bytes::Bytes>, Status>>> {
        let frame = ready!(Pin::new(&mut self.inner).poll_frame(cx));
        if let Some(Ok(frame)) = &frame
            && let Some(data) = frame.data_ref()
        {
            let Count { method, bytes, frames } = &mut self.count;
            method.received.fetch_add(frames.count(data), Ordering::Relaxed);
            bytes.received.fetch_add(data.len() as u64, Ordering::Relaxed);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

struct Outgoing {
    inner: Body,
    call: Call,
}

impl HttpBody for Outgoing {
    type Data = bytes::Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<bytes::Bytes>, Status>>> {
        let frame = ready!(Pin::new(&mut self.inner).poll_frame(cx));
        if let Some(Ok(frame)) = &frame {
            if let Some(data) = frame.data_ref() {
                let Count { method, bytes, frames } = &mut self.call.count;
                method.sent.fetch_add(frames.count(data), Ordering::Relaxed);
                bytes.sent.fetch_add(data.len() as u64, Ordering::Relaxed);
            }
            if let Some(trailers) = frame.trailers_ref() {
                self.call.code = code(trailers);
            }
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::Frames;

    #[test]
    fn messages_are_found_however_they_are_cut() {
        let wire = [0, 0, 0, 0, 3, 1, 2, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 9];
        for cut in 0..wire.len() {
            let mut frames = Frames::default();
            let (first, second) = wire.split_at(cut);
            assert_eq!(frames.count(first) + frames.count(second), 3, "cut at {cut}");
        }
    }
}
