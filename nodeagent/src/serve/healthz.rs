//! `healthzPort`: `/healthz` in plain HTTP, for watchdogs on the machine.

use balsa_base::listener::{Connections, Limits};
use http::{Request, Response};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use crate::limits;

/// Serves until it is dropped.
pub async fn run(listener: TcpListener) {
    let connections =
        Connections::new(Limits { anonymous: limits::HEALTHZ_CONNECTIONS, ..Limits::FEW_CLIENTS });
    let mut tasks = JoinSet::new();
    loop {
        // A connection carries one request, so the deadline for the first request stays in force.
        let stream = connections.accept(&listener).await.stream;
        while tasks.try_join_next().is_some() {}
        let respond = service_fn(|request| std::future::ready(response(&request)));
        tasks.spawn(http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), respond));
    }
}

fn response<B>(request: &Request<B>) -> http::Result<Response<String>> {
    let (status, body) = match request.uri().path() {
        "/healthz" | "/healthz/ping" => (200, "ok"),
        _ => (404, "404 page not found\n"),
    };
    Response::builder()
        .status(status)
        .header("Content-Type", "text/plain; charset=utf-8")
        .body(body.to_owned())
}
