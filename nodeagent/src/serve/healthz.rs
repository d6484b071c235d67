//! Serves health checks and metrics in plain HTTP: `healthzPort`, and the ports of the proxy.

use balsa_base::http_server::answer_once;
use balsa_base::listener::{Connections, Limits};
use http::Response;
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
        let stream = connections.accept(&listener).await.stream;
        while tasks.try_join_next().is_some() {}
        let page = page.clone();
        tasks.spawn(answer_once(stream, Box::new(move |path| response(page(path)))));
    }
}

fn response(page: Page) -> http::Result<Response<String>> {
    let (status, body) = page.unwrap_or_else(|| (404, "404 page not found\n".to_owned()));
    Response::builder().status(status).header("Content-Type", "text/plain; charset=utf-8").body(body)
}
