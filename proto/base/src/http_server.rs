//! Answers one HTTP/1.1 request on a plain connection, for health checks and metrics.

use futures::future::BoxFuture;
use http::{Request, Response};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

use crate::listener::Limited;

/// Requests that a client may cancel on one HTTP/2 connection while the server stalls. One more closes the connection, with its
/// watches. The library's default is 20.
pub const MAX_CANCELLED_STREAMS: usize = 250;

/// Makes the response for a path. It is boxed, so that hyper's server is compiled once for all such ports.
pub type Respond = Box<dyn Fn(&str) -> http::Result<Response<String>> + Send>;

/// Closes the connection after the response, so the listener's deadline for the first request stays in force.
pub fn answer_once(stream: Limited<TcpStream>, respond: Respond) -> BoxFuture<'static, ()> {
    let service = service_fn(move |request: Request<_>| std::future::ready(respond(request.uri().path())));
    let connection = http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), service);
    Box::pin(async move {
        if let Err(error) = connection.await {
            tracing::debug!(%error, "a request was not answered");
        }
    })
}
