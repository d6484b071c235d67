//! API servers behind this one: who they are told asks, what clients see of them, and what happens when they are gone.

mod extension;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::{Method, Request};
use http_body_util::Full;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::harness::{Client, Cluster, until};
use crate::{SELF_REVIEWS, TABLE, bare, each};
use extension::{Extension, PATH};

const API_SERVICES: &str = "/apis/apiregistration.k8s.io/v1/apiservices";
const SERVICES: &str = "/api/v1/namespaces/wardle/services";
const V2: (&str, &str) = ("accept", "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList");

fn api_service(cluster: &Cluster, group: &str, service: &str, port: u16) -> Value {
    json!({
        "apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
        "metadata": { "name": format!("v1alpha1.{group}") },
        "spec": {
            "group": group, "version": "v1alpha1", "groupPriorityMinimum": 2000, "versionPriority": 15,
            "caBundle": STANDARD.encode(cluster.pki.ca_pem()),
            "service": { "namespace": "wardle", "name": service, "port": port },
        },
    })
}

/// Waits until the object says so: `STATUS REASON MESSAGE`.
async fn condition(admin: &Client, name: &str, wanted: impl Fn(&str) -> bool) -> String {
    let mut events =
        admin.watch(&format!("{API_SERVICES}?watch=1&fieldSelector=metadata.name%3D{name}")).await;
    loop {
        let event = events.next().await.expect("the condition changes");
        let said = &event["object"]["status"]["conditions"][0];
        let text = |name: &str| said[name].as_str().unwrap_or_default().to_owned();
        let said = format!("{} {} {}", text("status"), text("reason"), text("message"));
        if wanted(&said) {
            return said;
        }
    }
}

/// The version's entry in aggregated discovery, once its freshness is the wanted one.
async fn discovered(admin: &Client, freshness: &str) -> Value {
    loop {
        let list = admin.send(Method::GET, "/apis", &[V2], "").await.ok();
        let groups = list["items"].as_array().expect("groups");
        let group = groups.iter().find(|group| group["metadata"]["name"] == "wardle.example.com");
        if let Some(version) = group.map(|group| &group["versions"][0])
            && version["freshness"] == freshness
        {
            return version.clone();
        }
        tokio::task::yield_now().await;
    }
}

async fn namespace_with_service(admin: &Client) {
    admin.post("/api/v1/namespaces", &bare("wardle")).await.ok();
    let service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": { "name": "api" },
        "spec": { "type": "ExternalName", "externalName": "localhost" },
    });
    admin.post(SERVICES, &service).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_go_to_the_server_behind_and_come_back() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    namespace_with_service(&admin).await;
    let extension = Extension::start(&cluster).await;
    let object = api_service(&cluster, "wardle.example.com", "api", extension.port);
    admin.post(API_SERVICES, &object).await.ok();
    let name = "v1alpha1.wardle.example.com";
    assert_eq!(
        condition(&admin, name, |said| said.starts_with("True")).await,
        "True Passed all checks passed"
    );
    documents(&admin).await;
    identity(&cluster).await;
    streams(&admin, &extension).await;

    drop(extension);
    let flunders = format!("{PATH}/flunders");
    let gone =
        until("it has ended", async || Some(admin.get(&flunders).await).filter(|answer| answer.code != 200))
            .await;
    let text = gone.text();
    assert!(gone.code == 503 && text.starts_with("error trying to reach service: "), "{} {text}", gone.code);
    // A change of the Service has it looked at again.
    admin.merge(&format!("{SERVICES}/api"), &json!({ "metadata": { "labels": { "a": "b" } } })).await.ok();
    let said = condition(&admin, name, |said| said.starts_with("False")).await;
    assert!(
        said.starts_with("False FailedDiscoveryCheck failing or missing response from https://localhost:"),
        "{said}"
    );
    let stale = discovered(&admin, "Stale").await;
    assert_eq!(stale["resources"][0]["resource"], "flunders", "what it said last stays");
    let unasked =
        async || Some(admin.get(&flunders).await).filter(|answer| answer.body == "service unavailable\n");
    assert_eq!(until("it is no longer asked", unasked).await.code, 503);
    admin.delete(&format!("{API_SERVICES}/{name}"), &json!({})).await.ok();
    while admin.get("/apis/wardle.example.com").await.code != 404 {}
}

/// Its group, resources and schemas are shown with all others.
async fn documents(admin: &Client) {
    let version = discovered(admin, "Current").await;
    assert_eq!(version["resources"][0]["subresources"][0]["responseKind"]["kind"], "");
    let group = admin.get("/apis/wardle.example.com").await.ok();
    assert_eq!(group["preferredVersion"]["groupVersion"], "wardle.example.com/v1alpha1");
    let groups = admin.get("/apis").await.ok();
    let names = each(&groups["groups"], "/name");
    assert_eq!((names[0], names[names.len() - 1]), ("apiregistration.k8s.io", "wardle.example.com"));
    // Schemas are fetched after the condition is written.
    let described = async || admin.get("/openapi/v3").await.ok()["paths"].get(&PATH[1..]).map(drop);
    until("its schemas are published", described).await;
    let forwarded = async || Some(admin.get(PATH).await).filter(|answer| answer.code != 503);
    assert_eq!(until("it is asked", forwarded).await.ok()["resources"][0]["name"], "flunders");
    let v2 = admin.get("/openapi/v2").await.ok();
    assert!(v2["paths"][format!("{PATH}/flunders")].is_object() && v2["paths"]["/healthz"].is_null());
    assert!(
        v2["definitions"]["io.example.Flunder"].is_object()
            && v2["definitions"]["io.example.Unused"].is_null()
    );
    let v3 = admin.get("/openapi/v3").await.ok();
    let url =
        v3["paths"][PATH.trim_start_matches('/')]["serverRelativeURL"].as_str().expect("a URL").to_owned();
    assert_eq!(admin.get(&url).await.ok()["hash"], "hash=7");
}

/// It learns who asks from this server alone, and gets no credentials.
async fn identity(cluster: &Cluster) {
    let path = format!("{PATH}/namespaces/a/flunders/one");
    let headers = [
        ("x-remote-user", "root"),
        ("x-remote-extra-a", "b"),
        ("impersonate-user", "jane"),
        ("impersonate-group", "system:masters"),
    ];
    let seen = cluster.admin().send(Method::GET, &path, &headers, "").await.ok();
    assert_eq!(
        seen["said"],
        json!([
            "x-remote-group: system:authenticated",
            "x-remote-group: system:masters",
            "x-remote-user: jane"
        ])
    );
    let refused = cluster.user("joe", &[]).get(&path).await.failure();
    assert!(
        refused.starts_with("403 Forbidden: flunders.wardle.example.com \"one\" is forbidden"),
        "{refused}"
    );
    let large = vec![b' '; 8 << 20];
    let seen = cluster.admin().send(Method::POST, &path, &[], large).await.ok();
    assert_eq!(seen["bytes"], 8 << 20, "its limits are its own");
    let moved = cluster.admin().get(&format!("{PATH}/moved")).await;
    assert_eq!(moved.code, 502);
}

async fn streams(admin: &Client, extension: &Extension) {
    let mut watch = admin.watch(&format!("{PATH}/flunders?watch=1")).await;
    assert_eq!(watch.next().await.expect("the first event")["type"], "ADDED");
    extension.events.send("{\"type\":\"DELETED\"}\n".to_owned()).expect("a watcher");
    assert_eq!(watch.next().await.expect("another event")["type"], "DELETED");

    let request = Request::post(format!("{PATH}/flunders/one/exec"))
        .header("host", "localhost")
        .header("connection", "upgrade")
        .header("upgrade", "echo");
    let mut response = admin.open(request.body(Full::<Bytes>::default()).expect("a request")).await;
    assert_eq!(response.status(), 101);
    let upgraded = hyper::upgrade::on(&mut response).await.expect("an upgraded connection");
    let mut stream = TokioIo::new(upgraded);
    stream.write_all(b"hello").await.expect("it is read");
    let mut echo = [0; 5];
    stream.read_exact(&mut echo).await.expect("an echo");
    assert_eq!(&echo, b"hello");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_says_what_is_missing() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    namespace_with_service(&admin).await;
    let port = json!([{ "name": "https", "port": 443 }]);
    for name in ["alone", "empty"] {
        let service = json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": name }, "spec": { "ports": port } });
        admin.post(SERVICES, &service).await.ok();
    }
    let slice = json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": { "name": "empty", "labels": { "kubernetes.io/service-name": "empty" } },
        "endpoints": [{ "addresses": ["10.1.1.1"], "conditions": { "ready": false } }], "ports": port,
    });
    admin.post("/apis/discovery.k8s.io/v1/namespaces/wardle/endpointslices", &slice).await.ok();
    for (group, service, port, expect) in [
        ("a.example", "none", 443, r#"False ServiceNotFound service/none in "wardle" is not present"#),
        (
            "b.example",
            "alone",
            444,
            r#"False ServicePortError service/alone in "wardle" is not listening on port 444"#,
        ),
        (
            "c.example",
            "alone",
            443,
            r#"False EndpointsNotFound cannot find endpointslices for service/alone in "wardle""#,
        ),
        (
            "d.example",
            "empty",
            443,
            r#"False MissingEndpoints endpointslices for service/empty in "wardle" have no addresses with port name "https""#,
        ),
    ] {
        admin.post(API_SERVICES, &api_service(&cluster, group, service, port)).await.ok();
        let said = condition(&admin, &format!("v1alpha1.{group}"), |said| said.starts_with("False")).await;
        assert_eq!(said, expect);
    }
    let table = [("accept", TABLE)];
    let rows = admin.send(Method::GET, &format!("{API_SERVICES}/v1alpha1.a.example"), &table, "").await.ok();
    assert_eq!(rows["rows"][0]["cells"][2], "False (ServiceNotFound)");
    let own = json!({ "spec": { "service": { "namespace": "wardle", "name": "api" } } });
    let reply = admin.merge(&format!("{API_SERVICES}/v1.apps"), &own).await;
    reply.refused_with("spec.service: Forbidden: this server answers the version itself");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proxy_in_front_says_who_asks() {
    let cluster = Cluster::start().await;
    let files = cluster.pki.front_proxy_files();
    let read = |path: &std::path::Path| std::fs::read_to_string(path).expect("a file");
    let certificate =
        balsa_apiserver::pki::CertKey { cert_pem: read(&files.certificate), key_pem: read(&files.key) };
    let proxy = Client::new(cluster.port, cluster.pki.ca_pem(), Some(&certificate));
    let review = json!({ "apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview" });
    let ask = async |client: &Client, headers: &[(&str, &str)]| {
        let headers = [&[("content-type", "application/json")], headers].concat();
        client.send(Method::POST, SELF_REVIEWS, &headers, review.to_string()).await
    };
    let headers = [
        ("X-Remote-User", "jane"),
        ("X-Remote-Uid", "7"),
        ("X-Remote-Group", "team"),
        ("X-Remote-Extra-Example.com%2fA", "1"),
    ];
    let told = ask(&proxy, &headers).await.ok();
    let expect = json!({ "username": "jane", "uid": "7", "groups": ["team", "system:authenticated"], "extra": { "example.com/a": ["1"] } });
    assert_eq!(told["status"]["userInfo"], expect);
    assert_eq!(ask(&proxy, &[]).await.code, 401, "it is nobody itself");
    let told = ask(&cluster.user("joe", &[]), &headers).await.ok();
    assert_eq!(told["status"]["userInfo"]["username"], "joe", "others are not believed");
}
