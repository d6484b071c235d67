//! `healthzPort`: `/healthz` in plain HTTP, for watchdogs on the machine.

use http::{Request, Response};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::limits;

/// Serves until it is dropped.
pub async fn run(listener: TcpListener) {
    let mut connections = JoinSet::new();
    loop {
        if connections.len() >= limits::HEALTHZ_CONNECTIONS {
            connections.join_next().await;
        }
        let Ok((stream, _)) = listener.accept().await else {
            sleep(limits::LEAST_PAUSE).await;
            continue;
        };
        let respond = service_fn(|request| std::future::ready(response(&request)));
        let connection =
            http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), respond);
        connections.spawn(timeout(limits::SERVER_HANDSHAKE, connection));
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
