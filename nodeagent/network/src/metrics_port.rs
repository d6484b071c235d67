//! Serves the metrics of the service proxy and of DNS over plain HTTP, as kube-proxy and CoreDNS do.

use std::net::IpAddr;

use balsa_base::http_server::answer_once;
use balsa_base::listener::{Connections, Limits};
use http::Response;
use prometheus_client::registry::Registry;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// CoreDNS uses the same port.
pub const PORT: u16 = 9153;

/// Serves until it is dropped. It logs and returns if the port is taken, because the node works without it.
pub async fn serve(address: IpAddr) {
    let listener = match TcpListener::bind((address, PORT)).await {
        Ok(listener) => listener,
        Err(error) => {
            tracing::warn!(%error, "no metrics of DNS and the proxy: free port {PORT} and restart");
            return;
        }
    };
    let (connections, mut tasks) = (Connections::new(Limits::FEW_CLIENTS), JoinSet::new());
    loop {
        let stream = connections.accept(&listener).await.stream;
        while tasks.try_join_next().is_some() {}
        tasks.spawn(answer_once(stream, Box::new(response)));
    }
}

fn response(path: &str) -> http::Result<Response<String>> {
    if path != "/metrics" {
        return Response::builder().status(404).body(String::new());
    }
    let (mut registry, mut text) = (Registry::default(), String::new());
    crate::metrics::register(&mut registry);
    prometheus_client::encoding::text::encode(&mut text, &registry).expect("writing to a string cannot fail");
    Response::builder()
        .header("Content-Type", "application/openmetrics-text; version=1.0.0; charset=utf-8")
        .body(text)
}
