//! The loop of a reflector: it subscribes, resumes and relists. It does not know the objects' type, so the binary has it once.

use std::collections::HashSet;
use std::time::Duration;

use balsa_base::backoff::{Backoff, jittered};
use balsa_wire::resources::watch_event::Type;
use balsa_wire::resources::watch_response::Response;
use balsa_wire::resources::{WatchCreate, WatchEvent};
use futures::future::BoxFuture;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::sink::Sink;
use crate::api::Client;
use crate::error::Error;
use crate::json::decode;
use crate::object::{ObjectKey, PartialObject};
use crate::watch::Subscription;

/// Wait after the server refused a subscription (for example before RBAC is there).
const REFUSED_RETRY: Duration = Duration::from_millis(500);
/// The same after 429, with the longest wait of client-go. Quick retries of all nodes would keep the server overloaded.
const OVERLOADED_RETRY: Backoff = Backoff { first: Duration::from_secs(1), longest: Duration::from_secs(30) };
/// A few refusals are normal while a cluster starts.
const REFUSALS_BEFORE_WARNING: u64 = 10;
/// First and longest pause before a subscription is made again. A server that ends each of them would otherwise be asked
/// thousands of times a second.
const PAUSE: Backoff = Backoff { first: Duration::from_millis(10), longest: Duration::from_secs(1) };
/// A subscription that lived this long did not end at once.
const LASTING: Duration = Duration::from_secs(5);

pub fn run(
    client: Client,
    create: WatchCreate,
    sink: Box<dyn Sink>,
    shutdown: CancellationToken,
) -> BoxFuture<'static, ()> {
    let following = Following {
        sink,
        over_rest: false,
        refusals: 0,
        kind: create.target.as_ref().map(|target| target.resource.clone()).unwrap_or_default(),
        seen: Some(HashSet::new()),
        announced: false,
        resource_version: 0,
    };
    Box::pin(async move {
        tokio::select! {
            () = shutdown.cancelled() => {}
            () = following.follow(&client, create) => {}
        }
    })
}

/// The state between answers.
struct Following {
    sink: Box<dyn Sink>,
    /// The gRPC service does not know the resource; an aggregated server may.
    over_rest: bool,
    /// Subscriptions refused since the last one that synced.
    refusals: u64,
    kind: String,
    /// Keys named since the initial set began; None once it is complete.
    seen: Option<HashSet<ObjectKey>>,
    announced: bool,
    /// Where to resume; 0 asks for the initial set.
    resource_version: u64,
}

/// The next step after a response of the server.
enum Next {
    Go,
    /// Subscribe again, from `resource_version`.
    Resubscribe,
    /// Subscribe again after a pause.
    Refused(Duration),
}

impl Next {
    fn least_pause(&self) -> Duration {
        match self {
            Next::Go | Next::Resubscribe => PAUSE.first,
            Next::Refused(pause) => *pause,
        }
    }
}

impl Following {
    async fn follow(mut self, client: &Client, create: WatchCreate) {
        let mut pause = PAUSE.first;
        loop {
            let began = Instant::now();
            if self.resource_version == 0 {
                self.seen = Some(HashSet::new());
                if self.announced {
                    self.sink.restart();
                    self.sink.publish().await;
                }
            }
            let create = WatchCreate { resource_version: self.resource_version, ..create.clone() };
            let link = if self.over_rest { client.rest_watches() } else { client.watches() };
            let least = match link.subscribe(create).await {
                Some(subscription) => self.drain(subscription).await.least_pause(),
                // The stream could not be opened.
                None => PAUSE.first,
            };
            pause = if began.elapsed() >= LASTING { PAUSE.first } else { PAUSE.after(pause) };
            tokio::time::sleep(jittered(pause).max(least)).await;
        }
    }

    async fn drain(&mut self, mut subscription: Subscription) -> Next {
        while let Some(response) = subscription.next().await {
            match self.take(response).await {
                Next::Go => {}
                end => return end,
            }
        }
        Next::Resubscribe
    }

    async fn take(&mut self, response: Response) -> Next {
        match response {
            Response::Events(events) => {
                for event in events.events {
                    self.apply(event).await;
                }
                Next::Go
            }
            Response::Synced(mark) => {
                self.finish_initial(mark.resource_version).await;
                self.reached(mark.resource_version);
                Next::Go
            }
            Response::Progress(mark) => {
                self.reached(mark.resource_version);
                Next::Go
            }
            Response::Compacted(_) => {
                self.resource_version = 0;
                Next::Resubscribe
            }
            Response::Ended(end) => {
                let reason = String::from_utf8_lossy(&end.status).into_owned();
                tracing::debug!(kind = %self.kind, reason, "watch refused or ended by the server");
                self.refusals += 1;
                if self.refusals == REFUSALS_BEFORE_WARNING {
                    tracing::warn!(kind = %self.kind, reason, "the apiserver keeps refusing a watch");
                }
                let error = decode("status", &end.status).map(Error::Api);
                let is_overloaded = error.as_ref().is_ok_and(|error| error.code() == Some(429));
                self.over_rest |= error.is_ok_and(|error| error.is_unknown_resource());
                self.resource_version = 0;
                Next::Refused(if is_overloaded {
                    jittered(OVERLOADED_RETRY.nth(self.refusals.min(10) as u32 - 1))
                } else {
                    REFUSED_RETRY
                })
            }
        }
    }

    async fn apply(&mut self, event: WatchEvent) {
        let outcome = if event.r#type == Type::Deleted as i32 {
            self.sink.delete(&event.json)
        } else {
            self.sink.put(&event.json, self.seen.as_mut())
        };
        if let Err(error) = outcome {
            tracing::error!(kind = %self.kind, %error, "object skipped; its last readable state stays");
            return self.skip(&event).await;
        }
        self.note(event.resource_version);
        self.sink.publish().await;
    }

    /// An object that cannot be read is there all the same: told as deleted, its dependents would go and others would take its
    /// place.
    async fn skip(&mut self, event: &WatchEvent) {
        let Ok(object) = decode::<PartialObject>("metadata", &event.json) else { return };
        let key = ObjectKey::of_meta(&object.metadata);
        if event.r#type == Type::Deleted as i32 {
            self.sink.remove(&key);
            self.sink.publish().await;
        } else if let Some(seen) = &mut self.seen {
            seen.insert(key);
        }
        self.note(event.resource_version);
    }

    /// Deletes what an initial set did not name, then announces it.
    async fn finish_initial(&mut self, revision: u64) {
        let Some(seen) = self.seen.take() else { return };
        let mut gone = self.sink.keys();
        gone.retain(|key| !seen.contains(key));
        // A fixed order lets the simulator replay a run.
        gone.sort();
        for key in gone {
            self.sink.remove(&key);
            self.sink.publish().await;
        }
        self.announced = true;
        self.refusals = 0;
        self.sink.set_synced(revision);
        self.sink.publish().await;
    }

    /// An event's own revision may only be resumed from once the initial set is complete.
    fn note(&mut self, resource_version: u64) {
        if self.seen.is_none() {
            self.reached(resource_version);
        }
    }

    fn reached(&mut self, resource_version: u64) {
        self.resource_version = self.resource_version.max(resource_version);
        self.sink.advance(resource_version);
    }
}
