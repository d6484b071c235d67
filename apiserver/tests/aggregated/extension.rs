//! A small API server of one kind, as extension servers are: it believes the front proxy that the cluster's ConfigMap names.

use bytes::Bytes;
use futures::StreamExt;
use http::{Request, Response, StatusCode};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::sync::broadcast;
use tokio_util::task::AbortOnDropHandle;

use crate::harness::Cluster;
use crate::harness::https::{self, Body};

pub const PATH: &str = "/apis/wardle.example.com/v1alpha1";

/// Gone when it is dropped, with all its connections.
pub struct Extension {
    pub port: u16,
    /// Lines for those who watch.
    pub events: broadcast::Sender<String>,
    _task: AbortOnDropHandle<()>,
}

impl Extension {
    pub async fn start(cluster: &Cluster) -> Extension {
        let map = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";
        let trust = cluster.admin().get(map).await.ok();
        let proxies = trust["data"]["requestheader-client-ca-file"].as_str().expect("the front proxy's CA");
        let serving =
            cluster.pki.issue_server("wardle", &["api.wardle.svc".to_owned()]).expect("a certificate");
        let mut tls = https::tls(&serving, https::signed_by(proxies));
        tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        let events = broadcast::Sender::new(8);
        let told = events.clone();
        let (port, task) = https::serve(tls, move |request, _| answer(request, told.clone())).await;
        Extension { port, events, _task: AbortOnDropHandle::new(task) }
    }
}

async fn answer(request: Request<Incoming>, events: broadcast::Sender<String>) -> Response<Body> {
    let query = request.uri().query().unwrap_or_default().to_owned();
    match request.uri().path().trim_start_matches(PATH) {
        "/apis" => aggregated(),
        "" => json(&json!({
            "kind": "APIResourceList", "apiVersion": "v1", "groupVersion": "wardle.example.com/v1alpha1",
            "resources": [{
                "name": "flunders", "singularName": "flunder", "namespaced": true, "kind": "Flunder",
                "verbs": ["get", "list", "watch"],
            }],
        })),
        "/openapi/v2" => json(&json!({
            "swagger": "2.0", "info": { "title": "wardle", "version": "1" },
            "paths": {
                format!("{PATH}/flunders"): { "get": { "responses": { "200": {
                    "description": "OK", "schema": { "$ref": "#/definitions/io.example.Flunder" },
                } } } },
                "/healthz": {},
            },
            "definitions": { "io.example.Flunder": { "type": "object" }, "io.example.Unused": {} },
        })),
        "/openapi/v3" => {
            let url = format!("/openapi/v3{PATH}?hash=7");
            json(&json!({ "paths": { PATH.trim_start_matches('/'): { "serverRelativeURL": url } } }))
        }
        path if path.starts_with("/openapi/v3/") => json(&json!({ "openapi": "3.0.0", "hash": query })),
        "/flunders" if query == "watch=1" => {
            let events = futures::stream::unfold(events.subscribe(), |mut events| async move {
                let line = events.recv().await.ok()?;
                Some((Ok(Frame::data(Bytes::from(line))), events))
            });
            // The head goes out at once.
            let first =
                futures::stream::once(async { Ok(Frame::data(Bytes::from("{\"type\":\"ADDED\"}\n"))) });
            Response::new(StreamBody::new(first.chain(events)).boxed_unsync())
        }
        "/flunders/one/exec" => echoing(request),
        "/moved" => {
            let mut moved = https::response("");
            *moved.status_mut() = StatusCode::FOUND;
            moved.headers_mut().insert("location", "/elsewhere".parse().expect("a header"));
            moved
        }
        _ => seen(request).await,
    }
}

/// Who asked, as the headers say, and how much was sent.
async fn seen(request: Request<Incoming>) -> Response<Body> {
    let mut said: Vec<String> = request
        .headers()
        .iter()
        .filter(|(name, _)| name.as_str().starts_with("x-remote-") || *name == "authorization")
        .filter(|(name, _)| !name.as_str().contains("credential-id"))
        .map(|(name, value)| format!("{name}: {}", String::from_utf8_lossy(value.as_bytes())))
        .collect();
    said.sort_unstable();
    let body = request.into_body().collect().await.expect("a body").to_bytes();
    json(&json!({ "said": said, "bytes": body.len() }))
}

/// Sends back what comes after the upgrade.
fn echoing(mut request: Request<Incoming>) -> Response<Body> {
    let upgrade = hyper::upgrade::on(&mut request);
    tokio::spawn(async move {
        let (mut from, mut to) = tokio::io::split(TokioIo::new(upgrade.await.expect("an upgrade")));
        let _ = tokio::io::copy(&mut from, &mut to).await;
    });
    let mut response = https::response("");
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    response.headers_mut().insert("connection", "upgrade".parse().expect("a header"));
    response.headers_mut().insert("upgrade", "echo".parse().expect("a header"));
    response
}

fn aggregated() -> Response<Body> {
    let kind = json!({ "group": "wardle.example.com", "version": "v1alpha1", "kind": "Flunder" });
    let resource = json!({
        "resource": "flunders", "singularResource": "flunder", "scope": "Namespaced", "responseKind": kind,
        "verbs": ["get", "list", "watch"], "subresources": [{ "subresource": "status", "verbs": ["get"] }],
    });
    let mut response = json(&json!({
        "kind": "APIGroupDiscoveryList", "apiVersion": "apidiscovery.k8s.io/v2", "metadata": {},
        "items": [{
            "metadata": { "name": "wardle.example.com" },
            "versions": [{ "version": "v1alpha1", "resources": [resource], "freshness": "Current" }],
        }],
    }));
    let kind = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
    response.headers_mut().insert("content-type", kind.parse().expect("a header"));
    response
}

fn json(value: &Value) -> Response<Body> {
    let mut response = https::response(value.to_string());
    response.headers_mut().insert("content-type", "application/json".parse().expect("a header"));
    response
}
