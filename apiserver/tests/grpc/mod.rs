//! The gRPC transport: it has the guards of REST, and no client keeps the others out through it.

mod large;
mod parity;
mod walk;

use balsa_wire::resources as pb;
use balsa_wire::resources::resources_client::ResourcesClient;
use balsa_wire::resources::watch_request::Request as Asked;
use futures::StreamExt;
use serde_json::{Value, json};
use tonic::Streaming;
use tonic::transport::Channel;

use crate::harness::{Cluster, until};

const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";

fn maps(namespace: &str, name: &str) -> Option<pb::Target> {
    Some(pb::Target {
        version: "v1".into(),
        resource: "configmaps".into(),
        namespace: namespace.into(),
        name: name.into(),
        ..pb::Target::default()
    })
}

fn subscribe(watch_id: u64, namespace: &str) -> pb::WatchRequest {
    let create = pb::WatchCreate { watch_id, target: maps(namespace, ""), ..pb::WatchCreate::default() };
    pb::WatchRequest { request: Some(Asked::Create(create)) }
}

/// Sends the requests on a stream that stays open.
async fn watch(
    channel: &Channel,
    requests: Vec<pb::WatchRequest>,
) -> Result<Streaming<pb::WatchResponse>, tonic::Status> {
    let requests = futures::stream::iter(requests).chain(futures::stream::pending());
    Ok(ResourcesClient::new(channel.clone()).watch(requests).await?.into_inner())
}

/// The HTTP code in a `Status`.
fn code_of(status: &[u8]) -> u64 {
    let status: Value = serde_json::from_slice(status).expect("a Status");
    status["code"].as_u64().expect("a code")
}

/// Gives `user` the rules in all namespaces or in one, and waits until the server's cache has them.
async fn grant(cluster: &Cluster, user: &str, namespace: Option<&str>, rules: Value) {
    let (admin, metadata) = (cluster.admin(), json!({ "name": user.replace(':', "-") }));
    admin.post(&format!("{RBAC}/clusterroles"), &json!({ "metadata": metadata, "rules": rules })).await.ok();
    let binding = json!({
        "metadata": metadata, "subjects": [{ "kind": "User", "name": user }],
        "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": metadata["name"] },
    });
    let bindings = match namespace {
        Some(namespace) => format!("{RBAC}/namespaces/{namespace}/rolebindings"),
        None => format!("{RBAC}/clusterrolebindings"),
    };
    admin.post(&bindings, &binding).await.ok();
    let rule = &rules[0];
    let attributes = json!({
        "namespace": namespace, "verb": rule["verbs"][0], "group": rule["apiGroups"][0], "resource": rule["resources"][0],
    });
    let review = json!({ "spec": { "user": user, "resourceAttributes": attributes } });
    until("the right counts", async || {
        let answer = admin.post("/apis/authorization.k8s.io/v1/subjectaccessreviews", &review).await.ok();
        (answer["status"]["allowed"] == true).then_some(())
    })
    .await;
}

fn on_maps(verb: &str) -> Value {
    json!({ "verbs": [verb], "apiGroups": [""], "resources": ["configmaps"] })
}
