//! Calls `CheckpointContainer`. It is not in `balsa_wire::cri`, whose released server trait must not gain a method.

use std::time::Duration;

use http::uri::PathAndQuery;
use tonic::Status;
use tonic::transport::Channel;

use super::cri::request;

#[derive(prost::Message)]
struct Checkpoint {
    #[prost(string, tag = "1")]
    container_id: String,
    #[prost(string, tag = "2")]
    location: String,
    #[prost(uint64, tag = "3")]
    timeout_seconds: u64,
}

pub async fn call(channel: Channel, id: &str, archive: &str, timeout: Duration) -> Result<(), Status> {
    let message = Checkpoint {
        container_id: id.to_owned(),
        location: archive.to_owned(),
        timeout_seconds: timeout.as_secs(),
    };
    let mut client = tonic::client::Grpc::new(channel);
    client.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
    let path = PathAndQuery::from_static("/runtime.v1.RuntimeService/CheckpointContainer");
    client
        .unary(request(message, timeout), path, tonic_prost::ProstCodec::default())
        .await
        .map(tonic::Response::into_inner)
}
