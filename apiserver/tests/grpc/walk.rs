//! Sends every method and every message of the watch stream, also stalled and in floods, without credentials and as a tenant.
//! All the while an administrator writes, and each write must succeed.
//!
//! The methods and messages are read from the `.proto` file: one that this file does not know fails the test.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use balsa_apiserver::limits::REQUEST_BODY_BYTES;
use balsa_wire::resources as pb;
use balsa_wire::resources::resources_client::ResourcesClient;
use balsa_wire::resources::watch_request::Request as Asked;
use balsa_wire::resources::watch_response::Response as Told;
use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use http_body::Frame;
use http_body_util::StreamBody;
use prost::Message;
use serde_json::json;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;
use tower::ServiceExt;

use super::{code_of, maps, next, on_maps, subscribe, watch};
use crate::harness::{Client, Cluster};
use crate::{MAPS, bare, config_map};

const PROTO: &str = include_str!("../../../proto/wire/proto/balsa/resources/v1/resources.proto");
/// The tenant's namespace, and one in which it has no rights.
const OWN: &str = "tenant";
const FOREIGN: &str = "default";
const WRITES: [&str; 4] = ["Create", "Update", "Patch", "Delete"];
const FLOOD_MESSAGES: u64 = 20_000;

fn methods() -> Vec<&'static str> {
    let methods: Vec<_> =
        PROTO.lines().filter_map(|line| line.trim().strip_prefix("rpc ")?.split('(').next()).collect();
    assert!(WRITES.iter().all(|write| methods.contains(write)), "{methods:?}");
    methods
}

/// The types in the `oneof` of `WatchRequest`.
fn watch_messages() -> Vec<&'static str> {
    let lines =
        PROTO.lines().skip_while(|line| *line != "message WatchRequest {").take_while(|line| *line != "}");
    let fields = lines.map(str::trim).filter(|line| line.ends_with(';') && !line.starts_with("//"));
    let types: Vec<_> = fields.filter_map(|line| line.split(' ').next()).collect();
    assert!(types.contains(&"WatchCreate"), "{types:?}");
    types
}

/// A request as it is on the wire. The body of a write gets `padding` spaces more.
fn framed(method: &str, namespace: &str, padding: usize) -> Bytes {
    let padded = |json: String| Bytes::from(json + &" ".repeat(padding));
    let json = padded(config_map("m", json!({})).to_string());
    let (all, target) = (maps(namespace, ""), maps(namespace, "m"));
    let message = match method {
        "Watch" => subscribe(1, namespace).encode_to_vec(),
        "List" => pb::ListRequest { target: all, ..Default::default() }.encode_to_vec(),
        "Get" => pb::GetRequest { target, ..Default::default() }.encode_to_vec(),
        "Create" => pb::CreateRequest { target: all, json, ..Default::default() }.encode_to_vec(),
        "Update" => pb::UpdateRequest { target, json, ..Default::default() }.encode_to_vec(),
        "Patch" => {
            let r#type = pb::patch_request::Type::Merge as i32;
            pb::PatchRequest { target, r#type, body: json, ..Default::default() }.encode_to_vec()
        }
        "Delete" => pb::DeleteRequest { target, options: padded("{}".into()) }.encode_to_vec(),
        "Discover" => pb::DiscoverRequest {}.encode_to_vec(),
        new => panic!("add the method {new} to this test"),
    };
    [&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat().into()
}

fn flood_of(message: &str) -> Vec<pb::WatchRequest> {
    let repeated = |asked| vec![pb::WatchRequest { request: Some(asked) }; FLOOD_MESSAGES as usize];
    match message {
        // More than a stream may have at a time.
        "WatchCreate" => (10..1500).map(|watch_id| subscribe(watch_id, FOREIGN)).collect(),
        "WatchCancel" => repeated(Asked::Cancel(pb::WatchCancel { watch_id: 7 })),
        "WatchProgress" => repeated(Asked::Progress(pb::WatchProgress {})),
        new => panic!("add the message {new} to this test"),
    }
}

/// Returns the HTTP code that the answer stands for.
async fn send(channel: Channel, method: &str, pieces: impl Stream<Item = Bytes> + Send + 'static) -> u64 {
    let body = StreamBody::new(pieces.map(|piece| Ok::<_, Infallible>(Frame::data(piece))));
    let request = http::Request::post(format!("/balsa.resources.v1.Resources/{method}"))
        .header("content-type", "application/grpc")
        .body(tonic::body::Body::new(body));
    let answer = channel.oneshot(request.expect("a request")).await.expect("an answer");
    assert_eq!(answer.status(), 200, "{method}");
    tonic::Status::from_header_map(answer.headers()).map_or(200, |status| code_of(status.details()))
}

async fn call(channel: &Channel, method: &str, namespace: &str, padding: usize) -> u64 {
    if method != "Watch" {
        return send(channel.clone(), method, stream::iter([framed(method, namespace, padding)])).await;
    }
    let mut answers = watch(channel, vec![subscribe(1, namespace)]).await.expect("a stream");
    match next(&mut answers).await {
        Some(Told::Ended(end)) => code_of(&end.status),
        Some(Told::Events(_) | Told::Synced(_)) => 200,
        other => panic!("{other:?}"),
    }
}

struct Visitor {
    channel: Channel,
    is_tenant: bool,
}

impl Visitor {
    fn foreign_code(&self, method: &str) -> u64 {
        if method == "Discover" && self.is_tenant { 200 } else { 403 }
    }

    async fn call_each_method(&self) {
        for padding in [0, 200_000] {
            for method in methods() {
                assert_eq!(
                    call(&self.channel, method, FOREIGN, padding).await,
                    self.foreign_code(method),
                    "{method}"
                );
                let own = call(&self.channel, method, OWN, padding).await;
                let expected: &[u64] = if self.is_tenant { &[200, 404] } else { &[403] };
                assert!(expected.contains(&own), "{method}: {own}");
            }
        }
    }

    async fn flood_each_method(&self) {
        for method in methods() {
            let calls = (0..30).map(|_| call(&self.channel, method, FOREIGN, 0));
            let codes = futures::future::join_all(calls).await;
            assert_eq!(codes, [self.foreign_code(method); 30], "{method}");
        }
    }

    /// A subscription in its own namespace comes first, and one with a known id last.
    async fn flood_the_stream(&self, message: &str) {
        let last = u64::MAX;
        let requests = [vec![subscribe(1, OWN)], flood_of(message), vec![subscribe(last, FOREIGN)]].concat();
        let mut answers = watch(&self.channel, requests).await.expect("a stream");
        let is_owed_progress = self.is_tenant && message == "WatchProgress";
        let (mut is_read, mut reports) = (false, 0);
        while !is_read || (is_owed_progress && reports == 0) {
            let answer = answers.message().await.expect("it is open").expect("another answer");
            is_read |= answer.watch_id == last;
            match answer.response.expect("a response") {
                Told::Ended(end) => assert!(matches!(code_of(&end.status), 403 | 429), "{end:?}"),
                Told::Progress(_) if is_owed_progress => reports += 1,
                other => assert!(self.is_tenant && answer.watch_id == 1, "{other:?}"),
            }
        }
    }

    /// Sends each method in part, and more bytes of large writes than the server has room for in all.
    async fn stall(&self) -> [JoinSet<u64>; 2] {
        let mut stalled = Vec::new();
        for method in methods() {
            let whole = framed(method, OWN, 0);
            stalled.extend([0, 3, whole.len() - 1].map(|length| (method, whole.slice(..length))));
        }
        for method in WRITES {
            let begun = framed(method, OWN, REQUEST_BODY_BYTES).slice(..REQUEST_BODY_BYTES);
            stalled.extend(vec![(method, begun); 16]);
        }
        // A refused body gives its room back, and smaller ones then fill that room.
        let smaller = ("Create", framed("Create", OWN, REQUEST_BODY_BYTES).slice(..REQUEST_BODY_BYTES / 8));
        [self.begin_calls(stalled).await, self.begin_calls(vec![smaller; 32]).await]
    }

    /// Returns once these beginnings of bodies are sent.
    async fn begin_calls(&self, stalled: Vec<(&'static str, Bytes)>) -> JoinSet<u64> {
        let (sending, mut all_sent) = mpsc::channel::<()>(1);
        let mut calls = JoinSet::new();
        for (method, begun) in stalled {
            let sending = sending.clone();
            let starts = (0..begun.len()).step_by(64 * 1024);
            let pieces = starts.map(move |start| begun.slice(start..begun.len().min(start + 64 * 1024)));
            let never = stream::once(async move {
                drop(sending);
                std::future::pending().await
            });
            calls.spawn(send(self.channel.clone(), method, stream::iter(pieces).chain(never)));
        }
        drop(sending);
        all_sent.recv().await;
        calls
    }

    /// Opens flooded streams and reads none of them, until the server takes no more.
    async fn leave_streams_unread(&self) {
        let mut unread = Vec::new();
        let refusal = loop {
            match watch(&self.channel, flood_of("WatchCreate")).await {
                Ok(answers) => unread.push(answers),
                Err(refusal) => break refusal,
            }
            assert!(unread.len() < 200, "the streams of one identity have no limit");
        };
        assert_eq!(code_of(refusal.details()), 429);
        let tasks = tokio::runtime::Handle::current().metrics().num_alive_tasks();
        assert!(tasks < 6000, "{tasks} tasks");
    }
}

/// A small write over REST and a large one over gRPC.
async fn write(admin: &Client, channel: &Channel, number: u64) {
    admin.merge(&format!("{MAPS}/small"), &json!({ "data": { "a": number.to_string() } })).await.ok();
    let body = json!({ "data": { "a": format!("{number}{}", " ".repeat(100_000)) } }).to_string().into();
    let r#type = pb::patch_request::Type::Merge as i32;
    let patch = pb::PatchRequest { target: maps(FOREIGN, "large"), r#type, body, ..Default::default() };
    ResourcesClient::new(channel.clone()).patch(patch).await.expect("the administrator's write");
}

async fn store_calls(admin: &Client) -> u64 {
    let page = admin.get("/metrics").await.text();
    let lines = page.lines().filter(|line| line.starts_with("etcd_requests_total{"));
    let calls = lines.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum();
    assert!(calls > 0, "{page}");
    calls
}

async fn walk(is_tenant: bool) {
    let cluster = Cluster::start().await;
    let (admin, admin_channel) = (cluster.admin(), cluster.channel(Some(("admin", &["system:masters"]))));
    admin.post("/api/v1/namespaces", &bare(OWN)).await.ok();
    for name in ["small", "large"] {
        admin.post(MAPS, &config_map(name, json!({}))).await.ok();
    }
    admin.grant("jane", "jane", Some(OWN), json!([on_maps("*")])).await;
    let (done, writes) = (CancellationToken::new(), Arc::new(AtomicU64::new(0)));
    let writer = tokio::spawn({
        let (admin, channel, done, writes) =
            (admin.clone(), admin_channel.clone(), done.clone(), writes.clone());
        async move {
            while !done.is_cancelled() {
                write(&admin, &channel, writes.fetch_add(1, Ordering::Relaxed)).await;
            }
        }
    });

    let connect = || Visitor { channel: cluster.channel(is_tenant.then_some(("jane", &[]))), is_tenant };
    let visitor = connect();
    visitor.call_each_method().await;
    visitor.flood_each_method().await;
    for message in watch_messages() {
        let (calls, written) = (store_calls(&admin).await, writes.load(Ordering::Relaxed));
        visitor.flood_the_stream(message).await;
        let calls = store_calls(&admin).await - calls;
        let of_writer = 4 * (writes.load(Ordering::Relaxed) - written);
        assert!(calls < of_writer + FLOOD_MESSAGES / 20, "{message}: {calls} calls of the store");
    }
    let _stalled = visitor.stall().await;
    let largest = call(&admin_channel, "Create", FOREIGN, REQUEST_BODY_BYTES - 1024).await;
    assert_eq!(largest, 200, "the administrator's largest write");
    write(&admin, &admin_channel, u64::MAX).await;
    connect().leave_streams_unread().await;
    write(&admin, &admin_channel, u64::MAX - 1).await;

    done.cancel();
    writer.await.expect("every write of the administrator succeeds");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_without_credentials_gets_nothing_and_holds_up_no_write() {
    walk(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tenant_stays_in_its_namespace_and_holds_up_no_write() {
    walk(true).await;
}
