//! One watch stream: many subscriptions, one bounded way out.
//!
//! Contract, per subscription: after `resource_version` every event of the selection once, in order; with
//! `resource_version` 0 first the present objects as ADDED and `synced`. `progress` promises that all up to its
//! revision has been sent. `compacted` ends the subscription: its history is gone, the client must start at 0.
//! Back-pressure: a full queue makes subscriptions wait; one that lags out of the window gets `compacted`.
//!
//! Each subscription is authenticated and authorized when it is created. If the stream's credential is no longer valid, the whole
//! stream ends with `UNAUTHENTICATED`, so that the client opens another with its present credential. The stream and every task
//! that it starts are charged to the caller's budget.

mod outbox;
mod progress;
mod subscription;

use std::collections::HashMap;
use std::sync::Arc;

use balsa_schema::error::ApiError;
use balsa_wire::resources as pb;
use balsa_wire::resources::watch_request::Request as Asked;
use balsa_wire::resources::watch_response::Response as Told;
use futures::{Stream, StreamExt};
use prost::Message;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tracing::Instrument;

use self::outbox::Outbox;
use self::progress::Progress;
use self::subscription::{Opening, Subscription};
use super::call::Call;
use crate::http::logging::watch_span;
use crate::limits;
use crate::pipeline::SharedApi;
use crate::sharing::Share;

/// A subscription holds its selectors as they came, as authorized, and parsed.
const COPIES_OF_REQUEST: usize = 4;

/// Returns the answers; a task reads the requests. Fails with 429 if the caller has too many streams.
pub fn start<R>(
    api: SharedApi,
    caller: Arc<Call>,
    requests: R,
    shutdown: CancellationToken,
) -> Result<impl Stream<Item = Result<pb::WatchResponse, Status>> + Send + use<R>, ApiError>
where
    R: Stream<Item = Result<pb::WatchRequest, Status>> + Send + Unpin + 'static,
{
    let buffer_bytes = limits::GRPC_WATCH_REQUEST_BYTES + limits::GRPC_WATCH_QUEUE_BYTES;
    let share = api.flow.capacity().grpc.take(caller.consumer(), buffer_bytes)?;
    let (out, answers) = outbox::channel(share);
    let session = Session { api, caller, out, subscriptions: HashMap::new(), progress: Arc::default() };
    balsa_base::task::spawn(session.run(requests, shutdown).in_current_span());
    Ok(answers)
}

struct Session {
    api: SharedApi,
    caller: Arc<Call>,
    out: Outbox,
    subscriptions: HashMap<u64, CancellationToken>,
    progress: Arc<Progress>,
}

impl Session {
    async fn run(
        mut self,
        requests: impl Stream<Item = Result<pb::WatchRequest, Status>> + Unpin,
        shutdown: CancellationToken,
    ) {
        let (api, out, progress) = (self.api.clone(), self.out.clone(), self.progress.clone());
        tokio::select! {
            read = self.read(requests) => read.unwrap_or_else(|status| out.fail(status)),
            () = progress.report(&api) => {}
            // As over REST. The client goes on with a new stream, and what it may see is then looked at again.
            () = tokio::time::sleep(api.timing.watch_lifetime()) => {}
            () = out.closed() => {}
            () = shutdown.cancelled() => out.fail(Status::unavailable("the API server is shutting down")),
        }
        self.subscriptions.values().for_each(CancellationToken::cancel);
    }

    /// Reads no further while an answer of its own waits for room.
    async fn read(
        &mut self,
        mut requests: impl Stream<Item = Result<pb::WatchRequest, Status>> + Unpin,
    ) -> Result<(), Status> {
        while let Some(message) = requests.next().await {
            match message?.request {
                Some(Asked::Create(create)) => {
                    self.create(create).await;
                    // Each one scans the subscriptions and may start a task, so other clients get a turn in between.
                    tokio::task::yield_now().await;
                }
                Some(Asked::Cancel(cancel)) => self.cancel(cancel.watch_id).await,
                Some(Asked::Progress(_)) => self.progress.request(),
                None => {}
            }
            // One frame holds thousands of messages.
            tokio::task::coop::consume_budget().await;
        }
        Ok(())
    }

    async fn create(&mut self, create: pb::WatchCreate) {
        let share = match self.make_room(&create) {
            Ok(share) => share,
            Err(error) => return self.out.end(create.watch_id, &error).await,
        };
        let token = CancellationToken::new();
        self.subscriptions.insert(create.watch_id, token.clone());
        let opening = Box::new(Opening { call: self.caller.next(), create, progress: self.progress.clone() });
        let mut subscription = Subscription::new(self.api.clone(), self.out.clone(), &opening);
        // Authorization may take its time, and must not keep the other watches of the stream.
        let watching = async move {
            // Held until the last answer is queued: a client that does not read leaves no free tasks behind.
            let _share = share;
            subscription.run(opening, token).await;
        };
        balsa_base::task::spawn(watching.instrument(watch_span()));
    }

    fn make_room(&mut self, create: &pb::WatchCreate) -> Result<Share, ApiError> {
        self.subscriptions.retain(|_, token| !token.is_cancelled());
        if self.subscriptions.contains_key(&create.watch_id) {
            return Err(ApiError::bad_request(format!("watch {} is open already", create.watch_id)));
        }
        if self.subscriptions.len() >= limits::SUBSCRIPTIONS_PER_STREAM {
            return Err(ApiError::too_many_requests("too many watches on one stream", 1));
        }
        let bytes = limits::GRPC_SUBSCRIPTION_BYTES + COPIES_OF_REQUEST * create.encoded_len();
        self.api.flow.capacity().grpc.take(self.caller.consumer(), bytes)
    }

    async fn cancel(&mut self, watch_id: u64) {
        if let Some(token) = self.subscriptions.remove(&watch_id) {
            token.cancel();
            let _ = self.out.send(watch_id, || Told::Ended(pb::WatchEnd::default())).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;
    use crate::request::User;
    use crate::without_store;

    #[tokio::test(start_paused = true)]
    async fn the_watches_of_a_node_take_turns_while_the_server_starts() {
        let directory = tempfile::tempdir().expect("a directory");
        let api = without_store::api(directory.path());
        let mut request = tonic::Request::new(());
        request.extensions_mut().insert(User {
            name: "system:node:a".into(),
            groups: vec!["system:nodes".into()],
            ..User::default()
        });
        let (caller, ()) = Call::of(request).expect("a caller");
        let (slots, mut taken) = (&api.flow.capacity().opening_watches, Vec::new());
        for node in 0..limits::OPENING_NODE_WATCHES {
            taken.push(slots.acquire(&crate::sharing::Consumer::named(&node.to_string())).await);
        }
        let create = futures::stream::iter([Ok(pb::WatchRequest {
            request: Some(Asked::Create(Default::default())),
        })]);
        let mut answers = Box::pin(
            start(api.clone(), caller, create.chain(futures::stream::pending()), CancellationToken::new())
                .expect("a stream"),
        );
        assert!(tokio::time::timeout(limits::STARTING_WATCH_WAIT, answers.next()).await.is_err());
        taken.pop();
        assert!(answers.next().await.is_some());
    }

    /// Whoever loses a right, or the whole account, keeps no watch for good.
    #[tokio::test(start_paused = true)]
    async fn a_stream_ends_so_that_its_user_is_looked_at_again() {
        let directory = tempfile::tempdir().expect("a directory");
        let api = without_store::api(directory.path());
        let mut request = tonic::Request::new(());
        request.extensions_mut().insert(User::anonymous());
        let (caller, ()) = Call::of(request).expect("a caller");
        let begun = Instant::now();
        let answers = start(api, caller, futures::stream::pending(), CancellationToken::new());
        assert!(Box::pin(answers.expect("a stream")).next().await.is_none());
        let lasted = begun.elapsed();
        assert!(lasted >= limits::WATCH_MIN_TIMEOUT && lasted <= 2 * limits::WATCH_MIN_TIMEOUT, "{lasted:?}");
    }
}
