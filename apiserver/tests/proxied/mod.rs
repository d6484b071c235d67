//! Requests that go on to nodes and pods: where they may go, as whom, and what a browser gets.

use http::{Method, Request};
use http_body_util::Full;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc;

use crate::harness::{Client, Cluster, https};
use crate::{ACCOUNTS, PODS, TOKEN_TRACKING, bare};

/// A kubelet on loopback that answers everything with a line of logs, and tells who asked for what.
async fn kubelet(cluster: &Cluster) -> (u16, mpsc::UnboundedReceiver<String>) {
    let serving =
        cluster.pki.issue_server("system:node:n1", &["127.0.0.1".to_owned()]).expect("a certificate");
    let tls = https::tls(&serving, https::signed_by(cluster.pki.ca_pem()));
    let (seen, told) = mpsc::unbounded_channel();
    let (port, _) = https::serve(tls, move |request, peer| {
        let (_, peer) = x509_parser::parse_x509_certificate(peer.expect("it is demanded")).expect("X.509");
        let upgrade = request.headers().contains_key("upgrade");
        let _ = seen.send(format!("{} {} upgrade={upgrade}", peer.subject(), request.uri()));
        async { https::response("a line\n") }
    })
    .await;
    (port, told)
}

/// A node at `address`, and a pod on it that says the same address.
async fn node_with_pod(admin: &Client, port: u16, address: &str) {
    let node = json!({
        "apiVersion": "v1", "kind": "Node", "metadata": { "name": "n1" },
        "status": {
            "addresses": [{ "type": "InternalIP", "address": address }],
            "daemonEndpoints": { "kubeletEndpoint": { "Port": port } },
        },
    });
    admin.post("/api/v1/nodes", &node).await.ok();
    admin.post(ACCOUNTS, &bare("default")).await.ok();
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "p" },
        "spec": { "nodeName": "n1", "containers": [{ "name": "main", "image": "busybox" }] },
    });
    admin.post(PODS, &pod).await.ok();
    let status = json!({ "status": { "podIP": address, "podIPs": [{ "ip": address }] } });
    admin.merge(&format!("{PODS}/p/status"), &status).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_see_a_client_that_is_no_superuser_and_cannot_lead_it_astray() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let (port, mut seen) = kubelet(&cluster).await;
    node_with_pod(&admin, port, "127.0.0.1").await;

    let logs = admin.get(&format!("{PODS}/p/log")).await;
    assert_eq!((logs.code, logs.body.as_ref()), (200, &b"a line\n"[..]));
    let expect = "CN=kube-apiserver-kubelet-client /containerLogs/default/p/main upgrade=false";
    assert_eq!(seen.recv().await.as_deref(), Some(expect));

    // This server's own loopback is not the node's to give away.
    let own = format!("{}", cluster.port);
    for path in [
        "/api/v1/nodes/n1/proxy/pods".to_owned(),
        format!("/api/v1/nodes/https:n1:{own}/proxy/api"),
        format!("{PODS}/p/proxy/"),
        format!("{PODS}/https:p:{own}/proxy/api"),
    ] {
        assert_eq!(admin.get(&path).await.failure(), "400 BadRequest: address not allowed", "{path}");
    }
    assert!(seen.try_recv().is_err(), "nobody was asked");
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_are_redirected_to_their_own_root() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let moved = admin.get(&format!("{PODS}/p/proxy?a=b")).await;
    assert_eq!((moved.code, moved.header("location")), (301, "/api/v1/namespaces/default/pods/p/proxy/?a=b"));
    // What is not read is not redirected, since its body would be lost.
    let posted = admin.send(Method::POST, &format!("{PODS}/p/proxy"), &[], "").await;
    assert_eq!(posted.code, 404);
    let none = "503 ServiceUnavailable: no service port 80 found for service \"kubernetes\"";
    let services = "/api/v1/namespaces/default/services";
    assert_eq!(admin.get(&format!("{services}/https:kubernetes:80/proxy/")).await.failure(), none);
}

#[tokio::test(flavor = "multi_thread")]
async fn browsers_get_logs_over_websocket() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let (port, mut seen) = kubelet(&cluster).await;
    node_with_pod(&admin, port, "127.0.0.1").await;
    let rows: [(&str, &[u8]); 2] = [
        ("binary.k8s.io", b"\x82\x00\x82\x07a line\n\x88\x02\x03\xe8"),
        ("base64.binary.k8s.io", b"\x81\x00\x81\x0cYSBsaW5lCg==\x88\x02\x03\xe8"),
    ];
    for (protocol, expect) in rows {
        let request = Request::builder()
            .uri(format!("{PODS}/p/log?follow=true"))
            .header("host", "localhost")
            .header("connection", "Upgrade")
            .header("upgrade", "websocket")
            .header("sec-websocket-version", "13")
            .header("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ==")
            .header("sec-websocket-protocol", format!("other, {protocol}"));
        let mut response = admin.open(request.body(Full::default()).expect("a request")).await;
        assert_eq!(response.status(), 101);
        // The example of RFC 6455.
        assert_eq!(response.headers()["sec-websocket-accept"], "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
        assert_eq!(response.headers()["sec-websocket-protocol"], protocol);
        let upgraded = hyper::upgrade::on(&mut response).await.expect("an upgraded connection");
        let mut stream = TokioIo::new(upgraded);
        let mut frames = vec![0; expect.len()];
        stream.read_exact(&mut frames).await.expect("frames");
        assert_eq!(frames, expect);
        stream.shutdown().await.expect("an end");
        let path = seen.recv().await.expect("the kubelet was asked");
        assert!(path.ends_with("/containerLogs/default/p/main?follow=true upgrade=false"), "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_use_of_token_secrets_is_tracked_from_a_date() {
    let cluster = Cluster::start().await;
    let map: Value = cluster.admin().get(TOKEN_TRACKING).await.ok();
    let since = map["data"]["since"].as_str().expect("a date");
    assert!(since.parse::<jiff::civil::Date>().is_ok(), "{since}");
}
