//! Large requests and large objects, on both transports.

use std::time::{Duration, Instant};

use balsa_wire::resources as pb;
use balsa_wire::resources::watch_response::Response as Told;
use bytes::Bytes;
use http::Method;
use prost::Message;
use serde_json::{Map, Value, json};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use super::{code_of, maps, next, on_maps, subscribe, watch};
use crate::harness::{Cluster, until};
use crate::{MAPS, MERGE};

/// Whether the runtime's only worker ran other tasks for most of the time that the request took.
async fn leaves_the_worker_free(request: impl Future<Output = ()>) -> Option<()> {
    let (began, done) = (Instant::now(), CancellationToken::new());
    let ticker = tokio::spawn({
        let done = done.clone();
        async move {
            let (mut last, mut longest) = (Instant::now(), Duration::ZERO);
            while !done.is_cancelled() {
                tokio::time::sleep(Duration::from_millis(1)).await;
                longest = longest.max(std::mem::replace(&mut last, Instant::now()).elapsed());
            }
            longest
        }
    });
    request.await;
    done.cancel();
    let took = began.elapsed();
    (ticker.await.expect("it ends") < took / 4).then_some(())
}

/// A busy machine can stall the worker too, so each request may be tried again. One that blocks the worker does so every time.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn large_work_leaves_the_async_threads() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let data: Map<String, Value> = (0..10_000).map(|number| (format!("key-{number}"), "".into())).collect();
    let map = |name: &str| Bytes::from(json!({ "metadata": { "name": name }, "data": data }).to_string());
    let as_json = [("content-type", "application/json")];
    assert_eq!(admin.send(Method::POST, MAPS, &as_json, map("stored")).await.code, 201);
    admin.get(MAPS).await.ok();

    let (large, small) = (map("new"), Bytes::from(r#"{"data":{"a":"1"}}"#));
    let over_rest =
        [(Method::POST, "", "application/json", &large), (Method::PATCH, "/stored", MERGE, &small)];
    for (method, name, content_type, body) in over_rest {
        let (path, headers) = (format!("{MAPS}{name}?dryRun=All"), [("content-type", content_type)]);
        let send =
            async || assert!(admin.send(method.clone(), &path, &headers, body.clone()).await.code < 300);
        until(&format!("{method} leaves the worker free"), async || leaves_the_worker_free(send()).await)
            .await;
    }
    let grpc = cluster.resources();
    let create =
        pb::CreateRequest { target: maps("default", ""), json: large, dry_run: true, ..Default::default() };
    let send = async || drop(grpc.clone().create(create.clone()).await.expect("created"));
    until("Create leaves the worker free", async || leaves_the_worker_free(send()).await).await;
    let (target, r#type) = (maps("default", "stored"), pb::patch_request::Type::Merge as i32);
    let patch = pb::PatchRequest { target, r#type, body: small, dry_run: true, ..Default::default() };
    let send = async || drop(grpc.clone().patch(patch.clone()).await.expect("patched"));
    until("Patch leaves the worker free", async || leaves_the_worker_free(send()).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_sends_large_objects_one_at_a_time() {
    let cluster = Cluster::start().await;
    for name in ["a", "b", "c"] {
        let map = json!({ "metadata": { "name": name }, "data": { "a": " ".repeat(100_000) } });
        cluster.admin().post(MAPS, &map).await.ok();
    }
    let channel = cluster.channel(Some(("admin", &["system:masters"])));
    let mut answers = watch(&channel, vec![subscribe(1, "default")]).await.expect("a stream");
    let mut counts = Vec::new();
    while let Some(Told::Events(told)) = next(&mut answers).await {
        counts.push(told.events.len());
    }
    assert_eq!(counts, [1, 1, 1]);
}

/// Protobuf merges a field that comes twice, so the target at the start of a message need not be the one that counts.
#[tokio::test(flavor = "multi_thread")]
async fn a_large_message_cannot_change_its_target_after_it_was_authorized() {
    let cluster = Cluster::start().await;
    cluster.admin().grant("jane", "jane", Some("default"), json!([on_maps("*")])).await;
    let json =
        json!({ "metadata": { "name": "m" }, "data": { "a": " ".repeat(200_000) } }).to_string().into();
    let allowed = pb::CreateRequest { target: maps("default", ""), json, ..Default::default() };
    let foreign = pb::CreateRequest { target: maps("kube-system", ""), ..Default::default() };
    let message = [allowed.encode_to_vec(), foreign.encode_to_vec()].concat();
    let framed = Bytes::from([&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat());
    let request = http::Request::post("/balsa.resources.v1.Resources/Create")
        .header("content-type", "application/grpc")
        .body(tonic::body::Body::new(http_body_util::Full::new(framed)));
    let answer =
        cluster.channel(Some(("jane", &[]))).oneshot(request.expect("a request")).await.expect("an answer");
    assert_eq!(code_of(tonic::Status::from_header_map(answer.headers()).expect("a refusal").details()), 400);
}
