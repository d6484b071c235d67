//! The bodies that pass through the proxy.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderValue, Response, StatusCode};
use http_body::{Frame, SizeHint};
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use parking_lot::Mutex;
use tokio::time::Sleep;

use super::idle::Extension;
use super::share::Share;

pub type BoxError = Box<dyn std::error::Error + Send + Sync>;
pub type Body = BoxBody<Bytes, BoxError>;

/// An answer of the proxy itself.
pub fn plain(status: StatusCode) -> Response<Body> {
    text(status, format!("{status}\n"))
}

pub fn not_served(status: StatusCode) -> Response<Body> {
    let why = "This route is not served. The events or the status of its object give the reason.";
    text(status, format!("{status}\n{why}\n"))
}

pub fn text(status: StatusCode, text: String) -> Response<Body> {
    let mut response = Response::new(Full::from(text).map_err(BoxError::from).boxed());
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain"));
    response
}

/// A request's body that can be offered to one endpoint after another, until one of them begins to read it.
pub struct Unsent(Option<Arc<Mutex<Option<Body>>>>);

struct Offer {
    unsent: Arc<Mutex<Option<Body>>>,
    taken: Option<Body>,
}

impl Unsent {
    pub fn new(body: Option<Body>) -> Self {
        Self(body.map(|body| Arc::new(Mutex::new(Some(body)))))
    }

    pub fn offer(&self) -> Body {
        self.0.clone().map(|unsent| Offer { unsent, taken: None }.boxed()).unwrap_or_default()
    }
}

impl http_body::Body for Offer {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let Self { unsent, taken } = self.get_mut();
        *taken = taken.take().or_else(|| unsent.lock().take());
        match taken {
            Some(body) => Pin::new(body).poll_frame(context),
            None => Poll::Ready(Some(Err("the body went to another endpoint".into()))),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.taken.as_ref().is_some_and(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.taken.as_ref().or(self.unsent.lock().as_ref()).map(Body::size_hint).unwrap_or_default()
    }
}

/// A backend's response, which counts as a request in flight and is cut off at its route's deadline.
pub struct Bounded {
    pub inner: Incoming,
    pub deadline: Option<Pin<Box<Sleep>>>,
    /// The longest wait for the next piece.
    pub read_timeout: Option<Extension>,
    /// Runs only while the backend is waited for, and not while the client is slow.
    pub read_timer: Option<Pin<Box<Sleep>>>,
    pub _seat: Share,
}

impl http_body::Body for Bounded {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        if self.deadline.as_mut().is_some_and(|deadline| deadline.as_mut().poll(context).is_ready()) {
            return Poll::Ready(Some(Err("the route's timeout has passed".into())));
        }
        if let Poll::Ready(frame) = Pin::new(&mut self.inner).poll_frame(context) {
            self.read_timer = None;
            return Poll::Ready(frame).map_err(Into::into);
        }
        let Some(timeout) = self.read_timeout.as_deref().copied() else { return Poll::Pending };
        ready!(
            self.read_timer
                .get_or_insert_with(|| Box::pin(tokio::time::sleep(timeout)))
                .as_mut()
                .poll(context)
        );
        Poll::Ready(Some(Err("the route's read timeout has passed".into())))
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}
