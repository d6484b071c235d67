//! Subscriptions over REST: one task and one HTTP watch each, merged into the stream that gRPC would give.
//!
//! A subscription from revision 0 lists first, because many aggregated servers lack `sendInitialEvents`. A watch that ends or
//! breaks resumes from the last resourceVersion. 410 becomes `compacted`, and any other refusal `ended`.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use http_body_util::BodyExt;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ListMeta;
use serde::Deserialize;
use serde_json::value::RawValue;
use tokio::io::{AsyncBufReadExt, AsyncReadExt};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::io::StreamReader;
use tokio_util::task::AbortOnDropHandle;

use super::{METADATA, RestTransport, selecting};
use crate::connection::Connection;
use crate::error::Error;
use crate::json::decode;
use crate::transport::{MESSAGE_LIMIT_BYTES, WatchStream};
use balsa_wire::resources::watch_event::Type;
use balsa_wire::resources::watch_request::Request;
use balsa_wire::resources::watch_response::Response;
use balsa_wire::resources::{
    ListRequest, WatchCreate, WatchEnd, WatchEvent, WatchEvents, WatchMark, WatchRequest, WatchResponse,
};

/// kube-apiserver allows 100 streams on a connection, and a further request would wait for ever.
const WATCHES_PER_CONNECTION: usize = 50;
const ANSWERS_QUEUED: usize = 256;
/// Least time between the starts of two watches of one subscription.
const RESUME_INTERVAL: Duration = Duration::from_secs(1);

pub fn start(rest: RestTransport, requests: mpsc::Receiver<WatchRequest>) -> WatchStream {
    let (answers, stream) = mpsc::channel(ANSWERS_QUEUED);
    balsa_base::task::spawn(dispatch(rest, requests, answers));
    ReceiverStream::new(stream).map(Ok).boxed()
}

async fn dispatch(
    rest: RestTransport,
    mut requests: mpsc::Receiver<WatchRequest>,
    answers: mpsc::Sender<WatchResponse>,
) {
    let mut tasks: HashMap<u64, AbortOnDropHandle<()>> = HashMap::new();
    let mut connections = Vec::new();
    while let Some(request) = requests.recv().await {
        tasks.retain(|_, task| !task.is_finished());
        match request.request {
            Some(Request::Create(create)) => {
                let connection = with_room(&mut connections, &rest.connection);
                let subscription = Subscription::new(create, answers.clone());
                let id = subscription.watch_id;
                tasks.insert(
                    id,
                    AbortOnDropHandle::new(balsa_base::task::spawn(
                        subscription.run(rest.clone(), connection),
                    )),
                );
            }
            Some(Request::Cancel(cancel)) => drop(tasks.remove(&cancel.watch_id)),
            // REST has no way to ask for a bookmark.
            Some(Request::Progress(_)) | None => {}
        }
    }
}

/// Each watch holds one reference to its connection, so the reference count is the number of streams.
fn with_room(connections: &mut Vec<Weak<Connection>>, model: &Connection) -> Arc<Connection> {
    connections.retain(|connection| connection.strong_count() > 0);
    let free = connections.iter().find(|connection| connection.strong_count() < WATCHES_PER_CONNECTION);
    free.and_then(Weak::upgrade).unwrap_or_else(|| {
        let connection = Arc::new(model.another());
        connections.push(Arc::downgrade(&connection));
        connection
    })
}

struct Subscription {
    watch_id: u64,
    request: ListRequest,
    /// Where to resume; unset before the list.
    version: Option<String>,
    answers: mpsc::Sender<WatchResponse>,
}

impl Subscription {
    fn new(create: WatchCreate, answers: mpsc::Sender<WatchResponse>) -> Self {
        let WatchCreate { watch_id, target, resource_version, label_selector, field_selector, projection } =
            create;
        let request = ListRequest { target, label_selector, field_selector, projection };
        Self {
            watch_id,
            request,
            version: (resource_version != 0).then(|| resource_version.to_string()),
            answers,
        }
    }

    async fn run(mut self, rest: RestTransport, connection: Arc<Connection>) {
        let end = loop {
            let pause = tokio::time::sleep(RESUME_INTERVAL);
            match self.follow(&rest, &connection).await {
                Ok(()) => {}
                Err(error @ Error::Transport(_)) => tracing::debug!(%error, "a watch broke; it resumes"),
                Err(error) if error.code() == Some(429) => {}
                Err(error) if error.code() == Some(410) => break Response::Compacted(WatchMark::default()),
                Err(error) => {
                    let status = serde_json::json!({ "code": error.code(), "message": error.to_string() });
                    break Response::Ended(WatchEnd { status: status.to_string().into() });
                }
            }
            pause.await;
        };
        self.send(end).await;
    }

    async fn follow(&mut self, rest: &RestTransport, connection: &Connection) -> Result<(), Error> {
        if self.version.is_none() {
            self.list(rest).await?;
        }
        let call =
            selecting(&self.request, METADATA).query("watch", "true").query("allowWatchBookmarks", "true");
        let call = call.query("resourceVersion", self.version.as_deref().unwrap_or_default());
        let chunks = call.open(connection).await?.into_data_stream();
        let mut reader = StreamReader::new(TryStreamExt::map_err(chunks, std::io::Error::other));
        loop {
            let mut line = Vec::new();
            let mut bounded = AsyncReadExt::take(&mut reader, MESSAGE_LIMIT_BYTES as u64);
            if bounded.read_until(b'\n', &mut line).await.map_err(Error::unreachable)? == 0 {
                return Ok(());
            }
            let (response, version) = parse(&line)?;
            self.version = Some(version);
            self.send(response).await;
        }
    }

    async fn list(&mut self, rest: &RestTransport) -> Result<(), Error> {
        let (items, version) = rest.list_pages(&self.request).await?;
        let resource_version = version.parse().unwrap_or(0);
        let events =
            items.into_iter().map(|json| WatchEvent { r#type: Type::Added as i32, json, resource_version });
        self.send(Response::Events(WatchEvents { events: events.collect() })).await;
        self.send(Response::Synced(WatchMark { resource_version })).await;
        self.version = Some(version);
        Ok(())
    }

    async fn send(&self, response: Response) {
        // The reader drops its requests together with the stream, which aborts this task.
        let _ = self.answers.send(WatchResponse { watch_id: self.watch_id, response: Some(response) }).await;
    }
}

/// One line of a watch, and its resourceVersion.
fn parse(line: &[u8]) -> Result<(Response, String), Error> {
    #[derive(Deserialize)]
    struct Line {
        r#type: String,
        object: Box<RawValue>,
    }
    #[derive(Deserialize)]
    struct Versioned {
        metadata: ListMeta,
    }
    let line: Line = decode("watch event", line)?;
    let json = Bytes::from(line.object.get().to_owned());
    if line.r#type == "ERROR" {
        return Err(Error::Api(decode("status", &json)?));
    }
    let version = decode::<Versioned>("watch event", &json)?.metadata.resource_version.unwrap_or_default();
    let resource_version = version.parse().unwrap_or(0);
    let response = match Type::from_str_name(&line.r#type) {
        Some(ty) => Response::Events(WatchEvents {
            events: vec![WatchEvent { r#type: ty as i32, json, resource_version }],
        }),
        None => Response::Progress(WatchMark { resource_version }),
    };
    Ok((response, version))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_become_events_progress_and_errors() {
        let deleted =
            parse(br#"{"type":"DELETED","object":{"metadata":{"name":"a","resourceVersion":"7"}}}"#);
        let Ok((Response::Events(WatchEvents { events }), version)) = deleted else { panic!("{deleted:?}") };
        assert_eq!((events[0].r#type(), events[0].resource_version, &*version), (Type::Deleted, 7, "7"));
        let bookmark = parse(br#"{"type":"BOOKMARK","object":{"metadata":{"resourceVersion":"9"}}}"#);
        assert_eq!(bookmark.unwrap().0, Response::Progress(WatchMark { resource_version: 9 }));
        assert!(
            parse(br#"{"type":"ERROR","object":{"code":410,"reason":"Expired"}}"#).unwrap_err().is_gone()
        );
    }
}
