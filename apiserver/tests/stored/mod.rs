//! Stores that were written by others, or are not what they were: a stock kube-apiserver's, damaged, restored.

mod abandoned;
mod encrypted;

use std::sync::{Arc, Mutex};

use balsa_wire::resources as pb;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::Method;
use serde_json::json;

use crate::grpc::{kept_open, next, subscribe, with_header};
use crate::harness::{Cluster, until};
use crate::{ACCOUNTS, MAPS, bare, config_map, named, names, version};

const STOCK: &str = include_str!("../../src/cache/testdata/stock_store.txt");

#[tokio::test(flavor = "multi_thread")]
async fn objects_of_a_stock_server_are_served_and_changed() {
    let mut cluster = Cluster::start().await;
    for (key, value) in STOCK.lines().filter_map(|line| line.split_once(' ')).filter(|row| row.0 != "#") {
        cluster.etcdctl(&["put", key], &STANDARD.decode(value).expect("base64"));
    }
    let admin = cluster.admin();
    let pods = "/api/v1/namespaces/shop/pods";
    // As events, and as the state at a start.
    until(pods, async || (names(&admin.get(pods).await.json()) == ["web"]).then_some(())).await;
    cluster.restart_server().await;
    assert_eq!(names(&admin.get(pods).await.ok()), ["web"]);
    assert_eq!(admin.get("/readyz").await.code, 200);

    let path = format!("{pods}/web");
    let labels = json!({ "metadata": { "labels": { "tier": "front" } } });
    let changed = admin.merge(&path, &labels).await.ok();
    assert_eq!(changed["metadata"]["labels"], json!({ "app": "web", "tier": "front" }));
    assert_eq!(admin.get(&path).await.ok(), changed);
    // Its address is taken.
    let service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": { "name": "thief" },
        "spec": { "clusterIP": "10.96.0.77", "ports": [{ "port": 80 }] },
    });
    assert_eq!(admin.post("/api/v1/namespaces/shop/services", &service).await.code, 422);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_is_never_silently_shorter() {
    let mut cluster = Cluster::start().await;
    let admin = cluster.admin();
    admin.post(MAPS, &config_map("good", json!({}))).await.ok();
    let mut watch = admin.watch(&format!("{MAPS}?watch=1")).await;
    while watch.line().await != "ADDED good" {}

    let key = "/registry/configmaps/default/bad";
    cluster.etcdctl(&["put", key], b"k8s\0\xff");
    let expect = "500 InternalError: Internal error occurred: /registry/configmaps/default/bad in the store cannot be \
        read: it is no enveloped protobuf message";
    let listed = admin.until_code(MAPS, 500).await;
    assert_eq!(listed.failure(), expect);
    let event = watch.next().await.expect("watches are told");
    assert_eq!((&event["type"], &event["object"]["code"]), (&json!("ERROR"), &json!(410)));
    cluster.restart_server().await;
    for path in [MAPS, "/api/v1/configmaps?limit=1", "/api/v1/configmaps?watch=1&resourceVersion=0"] {
        assert_eq!(admin.get(path).await.failure(), expect, "{path}");
    }
    assert_eq!(admin.get(&format!("{MAPS}/good")).await.code, 200);
    assert_eq!(admin.get(&format!("{MAPS}/bad?resourceVersion=0")).await.code, 500);
    assert_eq!(admin.get("/readyz").await.code, 500);
    assert_eq!(admin.get("/livez").await.code, 200);

    cluster.etcdctl(&["del", key], b"");
    let listed = admin.until_code(MAPS, 200).await;
    assert!(names(&listed.json()).contains(&"good"));
    assert_eq!(admin.get("/readyz").await.code, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unsafe_delete_takes_its_own_right_and_removes_only_what_is_unreadable() {
    let cluster = Cluster::start().await;
    let (admin, editor) = (cluster.admin(), cluster.user("editor", &[]));
    admin
        .grant(
            "editor",
            "editor",
            None,
            json!([{ "apiGroups": [""], "resources": ["configmaps"], "verbs": ["get", "delete"] }]),
        )
        .await;
    admin.post(MAPS, &config_map("good", json!({}))).await.ok();
    cluster.etcdctl(&["put", "/registry/configmaps/default/bad"], b"damaged");
    let (bad, force) =
        (format!("{MAPS}/bad"), json!({ "ignoreStoreReadErrorWithClusterBreakingPotential": true }));
    editor.until_code(&bad, 500).await;
    editor.delete(&bad, &force).await.refused_with("cannot unsafe-delete-ignore-read-errors");
    assert_eq!(admin.delete(&format!("{MAPS}/good"), &force).await.code, 409);
    assert_eq!(admin.delete(MAPS, &force).await.code, 422);
    admin.delete(&format!("{bad}?dryRun=All"), &force).await.ok();
    assert_eq!(admin.delete(&bad, &json!({})).await.code, 500);
    admin.delete(&bad, &force).await.ok();
    assert!(names(&admin.until_code(MAPS, 200).await.json()).contains(&"good"));
}

/// Limits, addresses and ports that it holds count all the same.
#[tokio::test(flavor = "multi_thread")]
async fn what_cannot_be_read_is_not_taken_for_absent_by_writes() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    admin.post(ACCOUNTS, &bare("default")).await.ok();
    let pod = named("p", json!({ "containers": [{ "name": "main", "image": "x" }] }));
    let service = named("s", json!({ "ports": [{ "port": 80 }] }));
    for (prefix, plural, makes, object) in
        [("limitranges", "limitranges", "pods", pod), ("services/specs", "services", "services", service)]
    {
        let key = format!("/registry/{prefix}/default/bad");
        cluster.etcdctl(&["put", &key], b"damaged");
        admin.until_code(&format!("/api/v1/{plural}"), 500).await;
        let path = format!("/api/v1/namespaces/default/{makes}");
        let refused = admin.post(&path, &object).await.failure();
        assert!(refused.starts_with("500 ") && refused.contains(&key), "{refused}");
        cluster.etcdctl(&["del", &key], b"");
        admin.until_code(&format!("/api/v1/{plural}"), 200).await;
        assert_eq!(admin.post(&path, &object).await.code, 201);
    }
}

/// What is logged in this process, by all tests.
#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl std::io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().expect("nobody panics here").extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_of_the_server_is_logged_with_its_audit_id_and_cause() {
    let log = Log::default();
    let writer = log.clone();
    let subscriber = tracing_subscriber::fmt().with_ansi(false).with_writer(move || writer.clone()).finish();
    tracing::subscriber::set_global_default(subscriber).expect("the only one of this process");
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    cluster.etcdctl(&["put", "/registry/configmaps/default/bad"], b"damaged");
    admin.until_code(MAPS, 500).await;
    admin.send(Method::GET, MAPS, &[("audit-id", "the-one-that-failed")], "").await;
    watch_maps(&cluster, "the-watch-that-failed").await;
    let text = String::from_utf8(log.0.lock().expect("nobody panics here").clone()).expect("text");
    for (audit_id, verb) in
        [("the-one-that-failed", "verb=\"list\""), ("the-watch-that-failed", "verb=\"watch\"")]
    {
        let line = text.lines().find(|line| line.contains(audit_id)).expect("a line about it");
        for part in [
            "ERROR",
            verb,
            "resource=\"configmaps\"",
            "namespace=\"default\"",
            "user=\"admin\"",
            "code=500",
            "default/bad in the store cannot be read",
        ] {
            assert!(line.contains(part), "{part}: {line}");
        }
    }
}

/// Through the other door, where a stream succeeds and each watch on it has an end of its own.
async fn watch_maps(cluster: &Cluster, audit_id: &'static str) {
    let requests = with_header("audit-id", audit_id, kept_open(vec![subscribe(1, "default")]));
    let mut answers = cluster.resources().watch(requests).await.expect("a stream").into_inner();
    let answer = next(&mut answers).await;
    assert!(matches!(answer, Some(pb::watch_response::Response::Ended(_))), "{answer:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_went_back_is_noticed() {
    let mut cluster = Cluster::start().await;
    let admin = cluster.admin();
    admin.post(MAPS, &config_map("kept", json!({}))).await.ok();
    let snapshot = cluster.path("snapshot");
    cluster.etcdctl(&["snapshot", "save", &snapshot.display().to_string()], b"");
    let gone = admin.post(MAPS, &config_map("gone", json!({}))).await.ok();
    let since = version(&gone);
    let mut watch = admin.watch(&format!("{MAPS}?watch=1&resourceVersion={since}")).await;

    cluster.restore(&snapshot);
    // From the first answer on.
    let first = admin.until_code(MAPS, 200).await.json();
    assert!(names(&first).contains(&"kept") && !names(&first).contains(&"gone"), "{first}");
    // Whatever the new history has come to by then: the server itself may write to it.
    let event = watch.next().await.expect("watches are told");
    assert_eq!((&event["type"], &event["object"]["reason"]), (&json!("ERROR"), &json!("Expired")));
    let listed = admin.get(MAPS).await.ok();
    assert!(names(&listed).contains(&"kept") && !names(&listed).contains(&"gone"), "{listed}");
}
