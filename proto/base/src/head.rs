//! Keeps the body out of the response to a HEAD request. hyper does that only in HTTP/1.

use http::header::CONTENT_LENGTH;
use http::{Method, Request, Response, Version};
use hyper::body::Body;

/// Remembers whether a request was a HEAD in HTTP/2.
#[derive(Clone, Copy)]
pub struct Head(bool);

impl Head {
    pub fn of<B>(request: &Request<B>) -> Self {
        Self(request.method() == Method::HEAD && request.version() == Version::HTTP_2)
    }

    /// Replaces the body with its length. The response to any other request stays as it is.
    pub fn trim<B: Body + Default>(self, mut response: Response<B>) -> Response<B> {
        if self.0 {
            let body = std::mem::take(response.body_mut());
            if let Some(length @ 1..) = body.size_hint().exact() {
                response.headers_mut().entry(CONTENT_LENGTH).or_insert(length.into());
            }
        }
        response
    }
}
