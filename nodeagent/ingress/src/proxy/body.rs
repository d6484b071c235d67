//! The bodies that pass through the proxy.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderValue, Response, StatusCode};
use http_body::{Frame, SizeHint};
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use parking_lot::Mutex;
use tokio::time::Sleep;

use super::share::Share;

pub type BoxError = Box<dyn std::error::Error + Send + Sync>;
pub type Body = BoxBody<Bytes, BoxError>;

/// An answer of the proxy itself.
pub fn plain(status: StatusCode) -> Response<Body> {
    text(status, format!("{status}\n"))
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
        Pin::new(&mut self.inner).poll_frame(context).map_err(Into::into)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}
