//! Serves health checks and metrics in plain HTTP: `healthzPort`, and the ports of the proxy.

use balsa_base::listener::{Connections, Limits};
use http::{Request, Response};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use crate::limits;

/// A status code and a body. `None`: there is no such path.
pub type Page = Option<(u16, String)>;

pub fn alive(path: &str) -> Page {
    matches!(path, "/healthz" | "/healthz/ping").then(|| (200, "ok".to_owned()))
}

/// Serves until it is dropped.
pub async fn run(listener: TcpListener, page: impl Fn(&str) -> Page + Clone + Send + Sync + 'static) {
    let connections =
        Connections::new(Limits { anonymous: limits::HEALTHZ_CONNECTIONS, ..Limits::FEW_CLIENTS });
    let mut tasks = JoinSet::new();
    loop {
        // A connection carries one request, so the deadline for the first request stays in force.
        let stream = connections.accept(&listener).await.stream;
        while tasks.try_join_next().is_some() {}
        let page = page.clone();
        let respond = service_fn(move |request: Request<Incoming>| {
            std::future::ready(response(page(request.uri().path())))
        });
        tasks.spawn(http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), respond));
    }
}

fn response(page: Page) -> http::Result<Response<String>> {
    let (status, body) = page.unwrap_or_else(|| (404, "404 page not found\n".to_owned()));
    Response::builder().status(status).header("Content-Type", "text/plain; charset=utf-8").body(body)
}
