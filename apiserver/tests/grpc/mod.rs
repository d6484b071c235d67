//! The gRPC transport: it has the guards of REST, and no client keeps the others out through it.

mod large;
mod parity;
mod walk;

use balsa_wire::resources as pb;
use balsa_wire::resources::resources_client::ResourcesClient;
use balsa_wire::resources::watch_request::Request as Asked;
use futures::{Stream, StreamExt};
use serde_json::{Value, json};
use tonic::Streaming;
use tonic::transport::Channel;

pub fn maps(namespace: &str, name: &str) -> Option<pb::Target> {
    Some(pb::Target {
        version: "v1".into(),
        resource: "configmaps".into(),
        namespace: namespace.into(),
        name: name.into(),
        ..pb::Target::default()
    })
}

pub fn subscribe(watch_id: u64, namespace: &str) -> pb::WatchRequest {
    let create = pb::WatchCreate { watch_id, target: maps(namespace, ""), ..pb::WatchCreate::default() };
    pb::WatchRequest { request: Some(Asked::Create(create)) }
}

/// The stream stays open after these requests, since its end would end their watches.
pub fn kept_open(requests: Vec<pb::WatchRequest>) -> impl Stream<Item = pb::WatchRequest> {
    futures::stream::iter(requests).chain(futures::stream::pending())
}

/// None at the end of the stream.
pub async fn next(answers: &mut Streaming<pb::WatchResponse>) -> Option<pb::watch_response::Response> {
    answers.message().await.expect("it is open")?.response
}

pub fn with_header<T>(name: &'static str, value: &str, message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.metadata_mut().insert(name, value.parse().expect("visible ASCII"));
    request
}

/// Sends the requests on a stream that stays open.
async fn watch(
    channel: &Channel,
    requests: Vec<pb::WatchRequest>,
) -> Result<Streaming<pb::WatchResponse>, tonic::Status> {
    Ok(ResourcesClient::new(channel.clone()).watch(kept_open(requests)).await?.into_inner())
}

/// The HTTP code in a `Status`.
pub fn code_of(status: &[u8]) -> u64 {
    let status: Value = serde_json::from_slice(status).expect("a Status");
    status["code"].as_u64().expect("a code")
}

fn on_maps(verb: &str) -> Value {
    json!({ "verbs": [verb], "apiGroups": [""], "resources": ["configmaps"] })
}
