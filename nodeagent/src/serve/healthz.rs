//! `healthzPort`: `/healthz` in plain HTTP, for watchdogs on the machine. `metricsBindAddress` adds the proxy's `/metrics`.

use balsa_base::listener::{Connections, Limits};
use http::{Request, Response};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use crate::limits;

/// Serves until it is dropped.
pub async fn run(listener: TcpListener, has_metrics: bool) {
    let connections =
        Connections::new(Limits { anonymous: limits::HEALTHZ_CONNECTIONS, ..Limits::FEW_CLIENTS });
    let mut tasks = JoinSet::new();
    loop {
        // A connection carries one request, so the deadline for the first request stays in force.
        let stream = connections.accept(&listener).await.stream;
        while tasks.try_join_next().is_some() {}
        let respond = service_fn(move |request| std::future::ready(response(&request, has_metrics)));
        tasks.spawn(http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), respond));
    }
}

fn response<B>(request: &Request<B>, has_metrics: bool) -> http::Result<Response<String>> {
    let mut text = String::new();
    let (status, body) = match request.uri().path() {
        "/healthz" | "/healthz/ping" => (200, "ok"),
        "/metrics" if has_metrics => {
            let mut registry = prometheus_client::registry::Registry::default();
            balsa_network::metrics::register(&mut registry);
            prometheus_client::encoding::text::encode(&mut text, &registry)
                .expect("writing to a string cannot fail");
            (200, text.as_str())
        }
        _ => (404, "404 page not found\n"),
    };
    Response::builder()
        .status(status)
        .header("Content-Type", "text/plain; charset=utf-8")
        .body(body.to_owned())
}
