//! containerd's own event service, which is on the same socket as CRI, translated into CRI events.
//!
//! containerd 1.6 has no CRI events, and 1.7 gives each one to only one of its readers.
//! Not promised: that CRI's lists show the change already, because the CRI service learns of it at the same time.

use balsa_wire::cri::{ContainerEventResponse, ContainerEventType as Kind};
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use http::uri::PathAndQuery;
use prost::Message;
use tonic::transport::Channel;
use tonic::{Request, Status};

const TOPICS: [(&str, Kind); 4] = [
    ("/containers/create", Kind::ContainerCreatedEvent),
    ("/tasks/start", Kind::ContainerStartedEvent),
    ("/tasks/exit", Kind::ContainerStoppedEvent),
    ("/containers/delete", Kind::ContainerDeletedEvent),
];

#[derive(Message)]
struct SubscribeRequest {
    #[prost(string, repeated, tag = "1")]
    filters: Vec<String>,
}

#[derive(Message)]
struct Envelope {
    #[prost(string, tag = "3")]
    topic: String,
    #[prost(message, tag = "4")]
    event: Option<Any>,
}

#[derive(Message)]
struct Any {
    #[prost(bytes, tag = "2")]
    value: Vec<u8>,
}

/// The events of all [`TOPICS`] begin with this field.
#[derive(Message)]
struct Subject {
    #[prost(string, tag = "1")]
    container_id: String,
}

#[derive(Message)]
struct TaskExit {
    #[prost(string, tag = "2")]
    process_id: String,
}

pub async fn subscribe(
    channel: Channel,
) -> Result<BoxStream<'static, Result<ContainerEventResponse, Status>>, Status> {
    let filters = TOPICS.map(|(topic, _)| format!("namespace==\"k8s.io\",topic=={topic:?}")).into();
    let path = PathAndQuery::from_static("/containerd.services.events.v1.Events/Subscribe");
    let mut grpc = tonic::client::Grpc::new(channel);
    grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
    let request = Request::new(SubscribeRequest { filters });
    let answer = grpc.server_streaming(request, path, tonic_prost::ProstCodec::default()).await?;
    Ok(answer.into_inner().try_filter_map(|envelope| std::future::ready(Ok(translate(envelope)))).boxed())
}

fn translate(envelope: Envelope) -> Option<ContainerEventResponse> {
    let (_, kind) = TOPICS.into_iter().find(|(topic, _)| *topic == envelope.topic)?;
    let event = envelope.event?.value;
    let container_id = Subject::decode(&*event).ok()?.container_id;
    if kind == Kind::ContainerStoppedEvent {
        // The command of every exec probe exits too, under an id of its own.
        let process_id = TaskExit::decode(&*event).ok()?.process_id;
        if !process_id.is_empty() && process_id != container_id {
            return None;
        }
    }
    Some(ContainerEventResponse { container_id, container_event_type: kind.into(), ..Default::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_exit_of_an_exec_is_no_event() {
        let exit = |value: &[u8]| {
            let envelope = Envelope { topic: "/tasks/exit".into(), event: Some(Any { value: value.into() }) };
            translate(envelope).map(|event| event.container_id)
        };
        assert_eq!(exit(b"\x0a\x02c1\x12\x02c1\x18\x07").as_deref(), Some("c1"));
        assert_eq!(exit(b"\x0a\x02c1\x12\x02e9\x18\x07"), None);
    }
}
