//! The answers of one watch stream that its client has not read yet, bounded by count and by size.
//!
//! An answer is encoded only once there is room for it, so the subscriptions of a client that stops reading hold no copies of
//! objects while they wait.

use std::sync::Arc;

use balsa_schema::error::ApiError;
use balsa_wire::resources as pb;
use balsa_wire::resources::watch_response::Response as Told;
use bytes::Bytes;
use futures::{Stream, StreamExt};
use prost::Message;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use crate::http::logging::log_error;
use crate::limits;
use crate::sharing::Share;

type Answer = Result<pb::WatchResponse, Status>;

#[derive(Clone)]
pub struct Outbox {
    queue: mpsc::Sender<(Answer, Option<OwnedSemaphorePermit>)>,
    /// A permit is a byte.
    room: Arc<Semaphore>,
    failed: CancellationToken,
}

/// The client has gone.
pub struct Closed;

/// `share` pays for the queue, and lives as long as that does.
pub fn channel(share: Share) -> (Outbox, impl Stream<Item = Answer> + Send) {
    let (queue, queued) = mpsc::channel(limits::GRPC_WATCH_QUEUE);
    let room = Arc::new(Semaphore::new(limits::GRPC_WATCH_QUEUE_BYTES));
    let outbox = Outbox { queue, room, failed: CancellationToken::new() };
    let answers = ReceiverStream::new(queued).map(move |(answer, _room)| {
        let _share = &share;
        answer
    });
    (outbox, answers)
}

impl Outbox {
    /// `make` returns about a chunk or less.
    pub async fn send(&self, watch_id: u64, make: impl FnOnce() -> Told) -> Result<(), Closed> {
        let chunk = self.room.clone().acquire_many_owned(limits::LIST_CHUNK_BYTES as u32);
        let mut room = chunk.await.expect("the semaphore is never closed");
        let answer = pb::WatchResponse { watch_id, response: Some(make()) };
        drop(room.split(limits::LIST_CHUNK_BYTES.saturating_sub(answer.encoded_len())));
        self.queue.send((Ok(answer), Some(room))).await.map_err(|_| Closed)
    }

    /// Ends one subscription with an error.
    pub async fn end(&self, watch_id: u64, error: &ApiError) {
        log_error(error.code(), &error.to_string());
        tracing::debug!(watch_id, code = error.code(), %error, "subscription refused");
        let ended = || Told::Ended(pb::WatchEnd { status: Bytes::from(error.status().to_json()) });
        let _ = self.send(watch_id, ended).await;
    }

    /// Ends the whole stream. A client whose queue is full sees the end without the status, and reconnects all the same.
    pub fn fail(&self, status: Status) {
        let _ = self.queue.try_send((Err(status), None));
        self.failed.cancel();
    }

    /// Returns when the stream has failed or the client has gone.
    pub async fn closed(&self) {
        self.failed.run_until_cancelled(self.queue.closed()).await;
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;
    use crate::sharing::{Budget, Consumer};

    #[tokio::test]
    async fn nothing_is_encoded_for_a_client_that_does_not_read() {
        let (outbox, mut answers) = channel(Budget::for_each("bytes", 0).open(Consumer::named("jane")));
        let mut encoded = 0;
        let mut send = || {
            let large = || {
                encoded += 1;
                Told::Ended(pb::WatchEnd { status: vec![b' '; limits::STORED_OBJECT_BYTES].into() })
            };
            outbox.send(1, large).now_or_never().is_some()
        };
        assert_eq!((0..10).filter(|_| send()).count(), 4);
        assert!(answers.next().await.is_some());
        assert!(send());
        assert_eq!(encoded, 5);
    }
}
