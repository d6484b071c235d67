//! Watches over WebSocket, as fabric8 and browsers open them.

use balsa_apiserver::protobuf;
use futures::StreamExt;
use http::{Request, Response};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::{Message, Role};

use crate::harness::{Client, Cluster, until};
use crate::{MAPS, config_map};

type Socket = WebSocketStream<TokioIo<Upgraded>>;

async fn ask(client: &Client, query: &str, headers: &[(&str, &str)]) -> Response<Incoming> {
    let request = Request::builder()
        .uri(format!("{MAPS}?watch=true&labelSelector=watched{query}"))
        .header("host", "localhost")
        .header("connection", "Upgrade")
        .header("upgrade", "websocket")
        .header("sec-websocket-version", "13")
        .header("sec-websocket-key", "AAAAAAAAAAAAAAAAAAAAAA==");
    let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
    client.open(request.body(Full::default()).expect("a request")).await
}

async fn upgraded(response: Response<Incoming>) -> Socket {
    assert_eq!(response.status(), 101);
    let connection = hyper::upgrade::on(response).await.expect("an upgraded connection");
    WebSocketStream::from_raw_socket(TokioIo::new(connection), Role::Client, None).await
}

async fn message(socket: &mut Socket) -> Message {
    socket.next().await.expect("an open socket").expect("a message")
}

/// The type of the next event, and the name of its object.
async fn event(socket: &mut Socket) -> String {
    let Message::Text(text) = message(socket).await else { panic!("JSON comes as text") };
    let event: Value = serde_json::from_str(&text).expect("one event");
    let name = event["object"]["metadata"]["name"].as_str().unwrap_or_default();
    format!("{} {name}", event["type"].as_str().expect("a type"))
}

async fn create(client: &Client, name: &str) {
    client.post(MAPS, &config_map(name, json!({ "watched": "yes" }))).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_over_websocket_has_one_event_in_each_message() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    create(&admin, "a").await;
    create(&admin, "b").await;
    let with_state = "&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true";
    let mut json = upgraded(ask(&admin, with_state, &[("accept-encoding", "gzip")]).await).await;
    for expected in ["ADDED a", "ADDED b", "BOOKMARK "] {
        assert_eq!(event(&mut json).await, expected);
    }
    let mut binary = upgraded(ask(&admin, "", &[("accept", protobuf::CONTENT_TYPE)]).await).await;
    create(&admin, "c").await;
    assert_eq!(event(&mut json).await, "ADDED c");
    for _ in ["a", "b", "c"] {
        let Message::Binary(event) = message(&mut binary).await else { panic!("protobuf comes as binary") };
        assert!(event.starts_with(b"\x0a\x05ADDED"), "{event:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_over_websocket_ends_with_its_timeout_or_its_client() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let open_watches = async |expected: &str| {
        let page = admin.get("/metrics").await.text();
        let is_ours = |line: &&str| {
            ["apiserver_longrunning_requests", "\"configmaps\"", "scope=\"namespace\""]
                .iter()
                .all(|part| line.contains(part))
        };
        page.lines().filter(is_ours).any(|line| line.ends_with(expected)).then_some(())
    };
    let left = upgraded(ask(&admin, "", &[]).await).await;
    until("the watch is counted", async || open_watches(" 1").await).await;
    drop(left);
    until("the watch has ended", async || open_watches(" 0").await).await;

    let mut short = upgraded(ask(&admin, "&timeoutSeconds=1", &[]).await).await;
    assert!(message(&mut short).await.is_close());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_over_websocket_is_refused_before_the_upgrade_and_echoes_no_token() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    assert_eq!(ask(&cluster.user("jane", &[]), "", &[]).await.status(), 403);
    assert_eq!(ask(&admin, "&resourceVersion=x", &[]).await.status(), 422);

    let offered = "base64url.bearer.authorization.k8s.io.dG9rZW4, base64.binary.k8s.io";
    let response = ask(&admin, "", &[("sec-websocket-protocol", offered)]).await;
    assert_eq!(response.status(), 101);
    assert_eq!(response.headers()["sec-websocket-protocol"], "base64.binary.k8s.io");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_that_cannot_be_read_is_refused_and_not_anonymous() {
    let cluster = Cluster::start().await;
    let protocols =
        [("sec-websocket-protocol", "base64url.bearer.authorization.k8s.io.!!, base64.binary.k8s.io")];
    assert_eq!(ask(&cluster.nobody(), "", &protocols).await.status(), 401);
}
