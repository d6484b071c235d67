//! Carries many watches over one bidirectional stream.
//!
//! In: subscriptions. Out: one bounded channel of answers per subscription.
//! Promised: answers of a subscription arrive in order; a channel that closes without an answer that ends the
//! subscription means that the stream broke, and the subscriber subscribes again from where it was.
//! Not promised: that one slow subscriber does not slow the others down (they share a stream).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use balsa_base::backoff::{Backoff, jittered};
use futures::StreamExt;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::error::Error;
use super::transport::{Transport, WatchStream};
use balsa_wire::resources::watch_request::Request;
use balsa_wire::resources::watch_response::Response;
use balsa_wire::resources::{WatchCancel, WatchCreate, WatchRequest, WatchResponse};

/// Answers buffered per subscription before the stream waits for its reader.
const ANSWERS_PER_SUBSCRIPTION: usize = 256;
const REQUESTS_IN_FLIGHT: usize = 256;
/// First and longest wait before a broken stream is opened again.
const RECONNECT: Backoff = Backoff { first: Duration::from_millis(50), longest: Duration::from_secs(5) };
/// A stream that lived this long was a good one: the waits begin anew.
const LASTING: Duration = Duration::from_secs(5);

/// Cheap handle to the task that owns the stream. The task ends with the last handle.
#[derive(Clone)]
pub struct WatchLink {
    commands: Arc<std::sync::OnceLock<mpsc::Sender<Command>>>,
    transport: Arc<dyn Transport>,
}

struct Command {
    create: WatchCreate,
    subscription: oneshot::Sender<Subscription>,
}

/// The reading end of one subscription; dropping it cancels.
pub struct Subscription {
    answers: mpsc::Receiver<Response>,
}

impl Subscription {
    /// None: the stream broke, or the answer before ended the subscription.
    pub async fn next(&mut self) -> Option<Response> {
        self.answers.recv().await
    }
}

impl WatchLink {
    pub(super) fn new(transport: Arc<dyn Transport>) -> Self {
        Self { commands: Arc::default(), transport }
    }

    /// Subscribes as soon as the stream is up; `watch_id` of `create` is chosen here. None when the runtime ends.
    pub(super) async fn subscribe(&self, create: WatchCreate) -> Option<Subscription> {
        let commands = self.commands.get_or_init(|| {
            let (sender, receiver) = mpsc::channel(REQUESTS_IN_FLIGHT);
            balsa_base::task::spawn(Driver::new(self.transport.clone(), receiver).run());
            sender
        });
        let (answer, subscription) = oneshot::channel();
        commands.send(Command { create, subscription: answer }).await.ok()?;
        subscription.await.ok()
    }
}

/// Owns the stream and the table of subscriptions.
struct Driver {
    transport: Arc<dyn Transport>,
    commands: mpsc::Receiver<Command>,
    subscriptions: BTreeMap<u64, mpsc::Sender<Response>>,
    next_id: u64,
}

impl Driver {
    fn new(transport: Arc<dyn Transport>, commands: mpsc::Receiver<Command>) -> Self {
        Self { transport, commands, subscriptions: BTreeMap::new(), next_id: 1 }
    }

    async fn run(mut self) {
        let mut wait = RECONNECT.first;
        // A stream is opened only when somebody wants it.
        while let Some(first) = self.commands.recv().await {
            let (requests, outgoing) = mpsc::channel(REQUESTS_IN_FLIGHT);
            let opening = self.transport.watch(outgoing);
            // The server answers headers at once; a failure is retried with the same first command.
            match opening.await {
                Ok(stream) => {
                    let opened = Instant::now();
                    self.serve(stream, requests, first).await;
                    self.subscriptions.clear();
                    if opened.elapsed() >= LASTING {
                        wait = RECONNECT.first;
                    }
                }
                Err(error) => {
                    tracing::debug!(%error, "watch stream could not be opened");
                    drop(first);
                }
            }
            tokio::time::sleep(jittered(wait)).await;
            wait = RECONNECT.after(wait);
        }
    }

    /// Until the stream breaks or the last handle is gone.
    async fn serve(&mut self, mut stream: WatchStream, requests: mpsc::Sender<WatchRequest>, first: Command) {
        if !self.begin(&requests, first).await {
            return;
        }
        loop {
            tokio::select! {
                biased;
                command = self.commands.recv() => match command {
                    Some(command) => if !self.begin(&requests, command).await { return },
                    None => return,
                },
                answer = stream.next() => match answer {
                    Some(Ok(answer)) => self.deliver(&requests, answer).await,
                    Some(Err(error)) => return log_break(&error),
                    None => return,
                },
            }
        }
    }

    /// False if the stream no longer takes requests.
    async fn begin(&mut self, requests: &mpsc::Sender<WatchRequest>, command: Command) -> bool {
        // The server limits a stream's subscriptions, and no answer reveals a dropped one whose objects never change.
        let dropped = self.subscriptions.extract_if(.., |_, subscriber| subscriber.is_closed());
        for (watch_id, _) in Vec::from_iter(dropped) {
            if requests
                .send(WatchRequest { request: Some(Request::Cancel(WatchCancel { watch_id })) })
                .await
                .is_err()
            {
                return false;
            }
        }
        let watch_id = self.next_id;
        self.next_id += 1;
        let (sender, answers) = mpsc::channel(ANSWERS_PER_SUBSCRIPTION);
        self.subscriptions.insert(watch_id, sender);
        if command.subscription.send(Subscription { answers }).is_err() {
            self.subscriptions.remove(&watch_id);
            return true;
        }
        let create = Request::Create(WatchCreate { watch_id, ..command.create });
        requests.send(WatchRequest { request: Some(create) }).await.is_ok()
    }

    async fn deliver(&mut self, requests: &mpsc::Sender<WatchRequest>, answer: WatchResponse) {
        let Some(response) = answer.response else { return };
        let Some(subscriber) = self.subscriptions.get(&answer.watch_id) else { return };
        let ends = matches!(response, Response::Compacted(_) | Response::Ended(_));
        if subscriber.send(response).await.is_err() && !ends {
            let cancel = Request::Cancel(WatchCancel { watch_id: answer.watch_id });
            // A full or closed request channel means that the stream is ending anyway.
            let _ = requests.try_send(WatchRequest { request: Some(cancel) });
            self.subscriptions.remove(&answer.watch_id);
        }
        if ends {
            self.subscriptions.remove(&answer.watch_id);
        }
    }
}

fn log_break(error: &Error) {
    tracing::debug!(%error, "watch stream broke; subscriptions resume on a new one");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_dropped_subscription_is_cancelled_before_the_next_begins() {
        let transport = crate::reflector::tests::absent_server();
        let mut driver = Driver::new(transport, mpsc::channel(1).1);
        let (requests, mut sent) = mpsc::channel(3);
        for _ in 0..2 {
            let (subscription, _dropped_after_its_start) = oneshot::channel();
            assert!(driver.begin(&requests, Command { create: WatchCreate::default(), subscription }).await);
        }
        let sent = [(); 3].map(|()| sent.try_recv().unwrap().request);
        assert_eq!(sent[1], Some(Request::Cancel(WatchCancel { watch_id: 1 })));
    }
}
