//! A cache that lags behind the store decides no write: neither that there is nothing to change, nor what admission sees.

use futures::StreamExt;
use http::Request;
use http_body_util::{BodyStream, StreamBody};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use serde_json::json;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::harness::{Cluster, until};
use crate::{ACCOUNTS, MAPS, bare, config_map, named};

/// Puts a proxy between the server and its etcd, which holds watch events back while the returned switch is true.
async fn hold_events(cluster: &mut Cluster) -> watch::Sender<bool> {
    let (switch, held) = watch::channel(false);
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let etcd = std::mem::replace(&mut cluster.etcd_port, listener.local_addr().expect("it is bound").port());
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(forward(client, etcd, held.clone()));
        }
    });
    cluster.restart_server().await;
    switch
}

async fn forward(client: TcpStream, etcd: u16, held: watch::Receiver<bool>) -> hyper::Result<()> {
    let upstream = TcpStream::connect(("127.0.0.1", etcd)).await.expect("etcd runs");
    client.set_nodelay(true).and(upstream.set_nodelay(true)).expect("open connections");
    let (sender, connection) =
        hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(upstream)).await?;
    tokio::spawn(connection);
    let service = service_fn(move |request: Request<Incoming>| {
        let (mut sender, held) = (sender.clone(), held.clone());
        let is_watch = request.uri().path().ends_with("/Watch");
        let pass = move |frame| {
            let mut held = held.clone();
            async move {
                drop(held.wait_for(|held| !(is_watch && *held)).await);
                frame
            }
        };
        async move {
            let answer = sender.send_request(request).await;
            answer.map(|answer| answer.map(|body| StreamBody::new(BodyStream::new(body).then(pass))))
        }
    });
    let server = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
    server.serve_connection(TokioIo::new(client), service).await
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_start_from_what_the_store_has() {
    let mut cluster = Cluster::start().await;
    let held = hold_events(&mut cluster).await;
    let (admin, one) = (cluster.admin(), format!("{MAPS}/one"));
    admin.post(MAPS, &config_map("one", json!({}))).await.ok();
    admin.get(MAPS).await.ok();
    held.send_replace(true);
    let set = |value: &str| json!({ "data": { "a": value } });

    admin.merge(&one, &set("2")).await.ok();
    assert_eq!(admin.get(&format!("{one}?resourceVersion=0")).await.ok()["data"]["a"], "1", "the cache lags");
    assert_eq!(admin.get(&one).await.ok()["data"]["a"], "2");
    let tried = admin.merge(&format!("{one}?dryRun=All"), &json!({ "data": { "b": "1" } })).await.ok();
    assert_eq!(tried["data"], json!({ "a": "2", "b": "1" }));

    admin.merge(&one, &set("1")).await.ok();
    assert_eq!(admin.get(&one).await.ok()["data"]["a"], "1", "a change back to the cached state is written");

    admin.delete(&one, &json!({})).await.ok();
    assert_eq!(admin.merge(&one, &set("1")).await.code, 404);
    assert_eq!(admin.delete(&one, &json!({ "dryRun": ["All"] })).await.code, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn admission_sees_the_object_that_is_deleted() {
    const POLICIES: &str = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic";
    let mut cluster = Cluster::start().await;
    let held = hold_events(&mut cluster).await;
    let admin = cluster.admin();
    let rule = json!({ "apiGroups": [""], "apiVersions": ["v1"], "operations": ["DELETE"], "resources": ["configmaps"] });
    let validation = json!({ "expression": "oldObject.metadata.labels.keep == 'no'" });
    let policy = json!({ "matchConstraints": { "resourceRules": [rule] }, "validations": [validation] });
    let binding = json!({ "policyName": "keep", "validationActions": ["Deny"] });
    for (ending, spec) in [("ies", policy), ("ybindings", binding)] {
        admin.post(&format!("{POLICIES}{ending}"), &named("keep", spec)).await.ok();
    }
    for keep in ["yes", "no"] {
        admin.post(MAPS, &config_map(keep, json!({ "keep": keep }))).await.ok();
    }
    admin.get(MAPS).await.ok();
    let (kept, dry) = (format!("{MAPS}/yes"), json!({ "dryRun": ["All"] }));
    until("the policy holds", async || (admin.delete(&kept, &dry).await.code == 422).then_some(())).await;
    held.send_replace(true);
    for (cached, stored, code) in [("no", "yes", 422), ("yes", "no", 200)] {
        let path = format!("{MAPS}/{cached}");
        admin.merge(&path, &json!({ "metadata": { "labels": { "keep": stored } } })).await.ok();
        assert_eq!(admin.delete(&path, &json!({})).await.code, code, "keep={stored}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_namespace_that_the_cache_lacks_is_not_reported_absent() {
    let mut cluster = Cluster::start().await;
    let held = hold_events(&mut cluster).await;
    let admin = cluster.admin();
    held.send_replace(true);
    admin.post("/api/v1/namespaces", &bare("new")).await.ok();
    let create =
        async || admin.post("/api/v1/namespaces/new/configmaps", &config_map("one", json!({}))).await;
    assert_eq!(create().await.code, 504, "the cache cannot catch up, so the client is to try again");
    held.send_replace(false);
    create().await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_or_role_that_the_cache_lacks_is_not_reported_absent() {
    const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
    let binding = |name: &str| json!({ "metadata": { "name": name }, "roleRef": { "kind": "Role", "name": name }, "subjects": [{ "kind": "User", "name": "jane" }] });
    let mut cluster = Cluster::start().await;
    let held = hold_events(&mut cluster).await;
    let (admin, jane, bindings) =
        (cluster.admin(), cluster.user("jane", &[]), format!("{RBAC}/rolebindings"));
    let rule = json!({ "apiGroups": ["*"], "resources": ["rolebindings"], "verbs": ["create", "list"] });
    admin
        .post(&format!("{RBAC}/roles"), &json!({ "metadata": { "name": "binder" }, "rules": [rule] }))
        .await
        .ok();
    admin.post(&bindings, &binding("binder")).await.ok();
    jane.until_code(&bindings, 200).await;

    held.send_replace(true);
    let new = bare("new");
    admin.post(ACCOUNTS, &new).await.ok();
    admin.post(&format!("{RBAC}/roles"), &new).await.ok();
    let (token, request, binding) = (format!("{ACCOUNTS}/new/token"), json!({ "spec": {} }), binding("new"));
    let codes = async || {
        let (token, binding) = tokio::join!(admin.post(&token, &request), jane.post(&bindings, &binding));
        (token.code, binding.code)
    };
    assert_eq!(codes().await, (504, 504));
    held.send_replace(false);
    assert_eq!(codes().await, (201, 201));
}

#[tokio::test(flavor = "multi_thread")]
async fn patches_of_one_object_in_parallel_all_come_through() {
    const WRITERS: usize = 40;
    let cluster = Cluster::start().await;
    let (admin, one) = (cluster.admin(), format!("{MAPS}/one"));
    admin.post(MAPS, &config_map("one", json!({}))).await.ok();
    let write = async |number| admin.merge(&one, &json!({ "data": { format!("k{number}"): "" } })).await.ok();
    futures::future::join_all((0..WRITERS).map(write)).await;
    assert_eq!(admin.get(&one).await.ok()["data"].as_object().map(serde_json::Map::len), Some(WRITERS + 1));
}
