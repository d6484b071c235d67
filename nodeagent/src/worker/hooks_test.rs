//! HTTP hooks against a server that speaks plain HTTP alone, and keeps what it was sent.

use std::sync::Arc;

use async_trait::async_trait;
use balsa_client::Error;
use k8s_openapi::api::core::v1::{Container, Event, Pod};
use parking_lot::Mutex;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::hooks::Hooks;
use crate::api_link::ApiLink;
use crate::event;
use crate::runtime::fake::Fake;

/// The events that were posted.
#[derive(Default)]
struct Events(Mutex<Vec<String>>);

#[async_trait]
impl ApiLink for Events {
    async fn create_event(&self, event: &Event) -> Result<(), Error> {
        let text = [&event.type_, &event.reason, &event.message].map(|text| text.clone().unwrap_or_default());
        self.0.lock().push(text.join(" "));
        Ok(())
    }
}

/// Runs a postStart hook that is an HTTPS request to `port`; returns its outcome and the events.
async fn run_hook(port: u16) -> (Result<(), String>, Vec<String>) {
    let link = Arc::new(Events::default());
    let (events, poster) = event::recorder(link.clone(), "node");
    let headers = json!([{ "name": "Authorization", "value": "secret" }, { "name": "X-Kept", "value": "1" }]);
    let request = json!({ "scheme": "HTTPS", "path": "/hook", "port": port, "httpHeaders": headers });
    let handler = serde_json::from_value(json!({ "httpGet": request })).unwrap();
    let hooks = Hooks {
        runtime: &Fake::default(),
        events: &events,
        pod: &Pod::default(),
        container: &Container::default(),
        container_id: "c1",
        pod_ip: "127.0.0.1",
    };
    let outcome = hooks.run(&handler).await;
    drop(events);
    // Ends with the last recorder.
    poster.run(CancellationToken::new()).await;
    let events = link.0.lock().clone();
    (outcome, events)
}

/// Takes what a client sends first, answers, and waits for the client to close: it might not read the answer otherwise.
async fn converse(listener: &TcpListener, answer: &str) -> String {
    let (mut stream, _) = listener.accept().await.unwrap();
    let mut request = vec![0; 4096];
    let length = stream.read(&mut request).await.unwrap();
    stream.write_all(answer.as_bytes()).await.unwrap();
    let text = String::from_utf8_lossy(&request[..length]).to_lowercase();
    while stream.read(&mut request).await.is_ok_and(|length| length > 0) {}
    text
}

#[tokio::test]
async fn an_https_hook_of_a_plain_server_is_called_over_http_without_credentials() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let server = async {
        let refused = "HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
        let hello = converse(&listener, refused).await;
        let answered = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
        (hello, converse(&listener, answered).await)
    };
    let ((outcome, events), (hello, request)) = tokio::join!(run_hook(port), server);
    assert_eq!(outcome, Ok(()));
    assert!(!hello.starts_with("get"), "TLS first");
    assert!(request.starts_with("get /hook http/1.1"), "{request}");
    assert!(request.contains("x-kept: 1") && request.contains("user-agent: kube-lifecycle/"), "{request}");
    assert!(!request.contains("authorization"), "{request}");
    let server = format!("127.0.0.1:{port}");
    let told =
        format!("request to HTTPS lifecycle hook {server} got HTTP response, retry with HTTP succeeded");
    assert_eq!(events, [format!("Warning LifecycleHTTPFallback {told}")]);
}

#[tokio::test]
async fn a_server_that_speaks_neither_is_called_once() {
    let backlog = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    backlog.set_nonblocking(true).unwrap();
    let port = backlog.local_addr().unwrap().port();
    let listener = TcpListener::from_std(backlog.try_clone().unwrap()).unwrap();
    let ((outcome, events), _) = tokio::join!(run_hook(port), converse(&listener, "SSH-2.0-server\r\n"));
    assert!(outcome.is_err());
    assert_eq!(events, Vec::<String>::new());
    assert_eq!(backlog.accept().unwrap_err().kind(), std::io::ErrorKind::WouldBlock, "called again");
}
