//! Records the Events that `kubectl describe` shows.
//!
//! One task posts them. A repeat of the same event raises its count instead of making a new one, as client-go's
//! recorder does. A pod never waits for its events: when the queue is full they are dropped and counted.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use balsa_client::ObjectKey;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Event, EventSource, Node, ObjectReference, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

use crate::api_link::ApiLink;
use crate::limits;
use crate::pod::facts;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Level {
    Normal,
    Warning,
}

/// A cheap handle.
#[derive(Clone)]
pub struct Recorder {
    queue: mpsc::Sender<Fact>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Fact {
    about: About,
    level: Level,
    reason: String,
    message: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct About {
    kind: &'static str,
    namespace: String,
    name: String,
    uid: String,
    field_path: Option<String>,
}

/// `eventRecordQPS` and `eventBurst`. There is no limit if both are unset, or if the first is zero.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Rate {
    pub per_second: Option<u32>,
    pub burst: Option<u32>,
}

impl Rate {
    /// A token bucket: waits for a token, and moves the time at which the bucket is full again.
    async fn take(self, full_at: &mut Instant) {
        let per_second = self.per_second.or(self.burst.map(|_| limits::EVENTS_PER_SECOND));
        let Some(interval) = per_second.and_then(|count| Duration::from_secs(1).checked_div(count)) else {
            return;
        };
        *full_at = Instant::now().max(*full_at) + interval;
        if let Some(turn) = full_at.checked_sub(interval * self.burst.unwrap_or(limits::EVENT_BURST)) {
            sleep_until(turn).await;
        }
    }
}

/// The task that posts.
pub struct Poster {
    queue: mpsc::Receiver<Fact>,
    link: Arc<dyn ApiLink>,
    node_name: String,
    seen: HashMap<Fact, Posted>,
}

struct Posted {
    key: ObjectKey,
    count: i32,
}

pub fn recorder(link: Arc<dyn ApiLink>, node_name: &str) -> (Recorder, Poster) {
    let (sender, queue) = mpsc::channel(limits::EVENT_QUEUE);
    let poster = Poster { queue, link, node_name: node_name.to_owned(), seen: HashMap::new() };
    (Recorder { queue: sender }, poster)
}

impl Recorder {
    pub fn pod(&self, pod: &Pod, level: Level, reason: &str, message: impl Into<String>) {
        self.send(about_pod(pod, None), level, reason, message.into());
    }

    /// About one container, by its name.
    pub fn container(
        &self,
        pod: &Pod,
        container: &str,
        level: Level,
        reason: &'static str,
        message: impl Into<String>,
    ) {
        let is_init = facts::init_containers(pod).iter().any(|init| init.name == container);
        let list = match (is_init, facts::is_ephemeral(pod, container)) {
            (true, _) => "initContainers",
            (false, true) => "ephemeralContainers",
            (false, false) => "containers",
        };
        let path = format!("spec.{list}{{{container}}}");
        self.send(about_pod(pod, Some(path)), level, reason, message.into());
    }

    pub fn node(&self, node: &Node, level: Level, reason: &'static str, message: impl Into<String>) {
        let name = node.metadata.name.clone().unwrap_or_default();
        // Events of nodes carry the name as the uid, as in stock: describe finds them by it.
        let about =
            About { kind: "Node", namespace: String::new(), uid: name.clone(), name, field_path: None };
        self.send(about, level, reason, message.into());
    }

    fn send(&self, about: About, level: Level, reason: &str, mut message: String) {
        message.truncate(message.floor_char_boundary(limits::EVENT_MESSAGE_BYTES));
        message.shrink_to_fit();
        debug!(pod = %about.name, reason, message, "event");
        if self.queue.try_send(Fact { about, level, reason: reason.to_owned(), message }).is_err() {
            warn!(reason, "event dropped: the queue is full");
        }
    }
}

fn about_pod(pod: &Pod, field_path: Option<String>) -> About {
    About {
        kind: "Pod",
        namespace: facts::namespace(pod).to_owned(),
        name: facts::name(pod).to_owned(),
        uid: pod.metadata.uid.clone().unwrap_or_default(),
        field_path,
    }
}

impl Poster {
    pub(crate) async fn run_at(mut self, rate: Rate, shutdown: CancellationToken) {
        let mut full_at = Instant::now();
        while let Some(Some(fact)) = shutdown.run_until_cancelled(self.queue.recv()).await {
            shutdown.run_until_cancelled(rate.take(&mut full_at)).await;
            if self.seen.len() >= limits::EVENT_MEMORY {
                self.seen.clear();
            }
            if !self.repeat(&fact).await {
                self.post(fact).await;
            }
        }
    }

    async fn repeat(&mut self, fact: &Fact) -> bool {
        let Some(posted) = self.seen.get_mut(fact) else { return false };
        let patch = serde_json::json!({
            "count": posted.count + 1,
            "lastTimestamp": Time(Timestamp::now()),
        });
        let patched = self.link.patch_event(&posted.key, patch).await;
        posted.count += 1;
        // The server forgets events after an hour; then it is a new one.
        patched.is_ok()
    }

    async fn post(&mut self, fact: Fact) {
        let event = self.event(&fact);
        let key = ObjectKey::of(&event);
        match self.link.create_event(&event).await {
            Ok(()) => drop(self.seen.insert(fact, Posted { key, count: 1 })),
            Err(error) => debug!(%error, reason = fact.reason, "event not posted"),
        }
    }

    fn event(&self, fact: &Fact) -> Event {
        let about = &fact.about;
        let now = Timestamp::now();
        let namespace = if about.namespace.is_empty() { "default" } else { &about.namespace };
        let level = match fact.level {
            Level::Normal => "Normal",
            Level::Warning => "Warning",
        };
        Event {
            metadata: ObjectMeta {
                name: Some(format!("{}.{:016x}", about.name, now.as_nanosecond())),
                namespace: Some(namespace.to_owned()),
                ..ObjectMeta::default()
            },
            involved_object: ObjectReference {
                api_version: Some("v1".to_owned()),
                kind: Some(about.kind.to_owned()),
                namespace: Some(about.namespace.clone()).filter(|ns| !ns.is_empty()),
                name: Some(about.name.clone()),
                uid: Some(about.uid.clone()),
                field_path: about.field_path.clone(),
                resource_version: None,
            },
            reason: Some(fact.reason.clone()),
            message: Some(fact.message.clone()),
            type_: Some(level.to_owned()),
            count: Some(1),
            first_timestamp: Some(Time(now)),
            last_timestamp: Some(Time(now)),
            source: Some(EventSource {
                component: Some("kubelet".to_owned()),
                host: Some(self.node_name.clone()),
            }),
            reporting_component: Some("kubelet".to_owned()),
            reporting_instance: Some(self.node_name.clone()),
            ..Event::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_message_is_cut_between_characters() {
        let (recorder, mut poster) = recorder(Arc::new(crate::api_link::Offline), "node");
        recorder.pod(&Pod::default(), Level::Warning, "Failed", format!("a{}", "é".repeat(1 << 20)));
        assert_eq!(poster.queue.try_recv().unwrap().message.len(), limits::EVENT_MESSAGE_BYTES - 1);
    }

    #[tokio::test(start_paused = true)]
    async fn events_beyond_the_burst_wait() {
        for (per_second, seconds) in [(5, 4), (0, 0)] {
            let (began, mut full_at) = (Instant::now(), Instant::now());
            for _ in 0..30 {
                Rate { per_second: Some(per_second), burst: Some(10) }.take(&mut full_at).await;
            }
            assert_eq!(began.elapsed().as_secs(), seconds);
        }
    }
}
