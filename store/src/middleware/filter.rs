//! A filter may refuse a request by its path and metadata alone, before its service sees it.

use std::convert::Infallible;
use std::task::{Context, Poll};

use futures::future::{Either, Ready, ready};
use http::{HeaderMap, Request, Response};
use tonic::Status;
use tonic::body::Body;
use tower::{Layer, Service};

use crate::error::Error;

pub trait Filter: Clone {
    /// `None`: let it pass. `path` is `/package.Service/Method`.
    fn refusal(&self, path: &str, metadata: &HeaderMap) -> Option<Error>;
}

/// Puts a filter before services.
pub struct FilterLayer<G>(pub G);

impl<G: Filter, S> Layer<S> for FilterLayer<G> {
    type Service = Filtered<G, S>;

    fn layer(&self, inner: S) -> Filtered<G, S> {
        Filtered { filter: self.0.clone(), inner }
    }
}

#[derive(Clone)]
pub struct Filtered<G, S> {
    filter: G,
    inner: S,
}

impl<G, S, B> Service<Request<B>> for Filtered<G, S>
where
    G: Filter,
    S: Service<Request<B>, Response = Response<Body>, Error = Infallible>,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<Ready<Result<Response<Body>, Infallible>>, S::Future>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        match self.filter.refusal(request.uri().path(), request.headers()) {
            Some(error) => Either::Left(ready(Ok(Status::from(error).into_http()))),
            None => Either::Right(self.inner.call(request)),
        }
    }
}
