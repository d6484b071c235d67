//! The single writer of pod statuses, and the last step of a deleted pod.
//!
//! In: the newest status per pod, from its worker. Out: one merge patch at a time per pod, always of the newest. Equal
//! statuses are not written. A failed write is tried again with growing pauses until the pod is gone.
//! Promised: the pod is deleted (grace zero) only after its last status was written or refused.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use balsa_client::{Cause, ObjectKey};
use k8s_openapi::api::core::v1::{Pod, PodStatus};
use serde_json::Value;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

use crate::api_link::ApiLink;
use crate::limits;

#[derive(Clone)]
pub struct StatusWriter {
    queue: mpsc::Sender<Message>,
    cause: Cause,
}

/// A status stays here as long as its pod, and is far smaller as text than parsed.
type Json = Arc<str>;

enum Message {
    Set { target: Target, status: Json, is_last: bool, cause: Cause },
    Repeat { uid: String },
    Forget { uid: String },
}

/// `uid` is the API server's, which for a static pod is its mirror's.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    pub key: ObjectKey,
    pub uid: String,
}

pub struct WriterTask {
    queue: mpsc::Receiver<Message>,
    link: Arc<dyn ApiLink>,
    pods: HashMap<String, Entry>,
    /// Uids with something to write and no write in flight.
    due: Vec<String>,
    in_flight: HashSet<String>,
    writes: JoinSet<Outcome>,
    /// Kept apart from `writes`, so that pods whose status is refused do not hold up the others.
    pauses: JoinSet<Outcome>,
}

struct Entry {
    target: Target,
    cause: Cause,
    wanted: Json,
    written: Option<Json>,
    is_last: bool,
    pause: Duration,
}

struct Outcome {
    uid: String,
    attempted: Json,
    result: Written,
}

enum Written {
    Done,
    Gone,
    Failed,
    /// The pause after a failure is over.
    Retry,
}

pub fn status_writer(link: Arc<dyn ApiLink>) -> (StatusWriter, WriterTask) {
    let (sender, queue) = mpsc::channel(limits::EVENT_QUEUE);
    let task = WriterTask {
        queue,
        link,
        pods: HashMap::new(),
        due: Vec::new(),
        in_flight: HashSet::new(),
        writes: JoinSet::new(),
        pauses: JoinSet::new(),
    };
    (StatusWriter { queue: sender, cause: Cause { actor: "node-agent", revision: None } }, task)
}

impl StatusWriter {
    /// History names this version of the pod as the cause of the returned writer's statuses.
    pub(crate) fn acting_on(&self, pod: &Pod) -> Self {
        Self { cause: Cause::new(self.cause.actor, &pod.metadata), ..self.clone() }
    }

    pub async fn set(&self, target: Target, status: &PodStatus) {
        self.send(Message::Set { target, status: to_patch(status), is_last: false, cause: self.cause }).await;
    }

    /// The pod's containers and volumes are gone: write, then delete the pod.
    pub async fn finish(&self, target: Target, status: &PodStatus) {
        self.send(Message::Set { target, status: to_patch(status), is_last: true, cause: self.cause }).await;
    }

    /// Another writer has changed the status: the next one is written even if it equals the last one.
    pub async fn repeat(&self, uid: &str) {
        self.send(Message::Repeat { uid: uid.to_owned() }).await;
    }

    /// The pod is gone from the API server.
    pub async fn forget(&self, uid: &str) {
        self.send(Message::Forget { uid: uid.to_owned() }).await;
    }

    async fn send(&self, message: Message) {
        // The task ends only at shutdown, when statuses no longer matter.
        self.queue.send(message).await.ok();
    }
}

/// Fields that are ours and absent must be removed, which a merge patch says with null.
const OWNED: [&str; 9] = [
    "reason",
    "message",
    "podIP",
    "podIPs",
    "hostIP",
    "hostIPs",
    "initContainerStatuses",
    "containerStatuses",
    "ephemeralContainerStatuses",
];

fn to_patch(status: &PodStatus) -> Json {
    let mut patch = serde_json::to_value(status).unwrap_or_default();
    if let Some(fields) = patch.as_object_mut() {
        for owned in OWNED {
            fields.entry(owned).or_insert(Value::Null);
        }
    }
    patch.to_string().into()
}

impl WriterTask {
    pub async fn run(mut self, shutdown: CancellationToken) {
        loop {
            self.start_writes();
            tokio::select! {
                message = self.queue.recv() => match message {
                    Some(message) => self.take(message),
                    None => return,
                },
                Some(outcome) = self.writes.join_next() => match outcome {
                    Ok(outcome) => self.done(outcome),
                    Err(error) => warn!(%error, "status write panicked"),
                },
                Some(Ok(outcome)) = self.pauses.join_next() => self.done(outcome),
                () = shutdown.cancelled() => return,
            }
        }
    }

    fn take(&mut self, message: Message) {
        match message {
            Message::Set { target, status, is_last, cause } => {
                let uid = target.uid.clone();
                let entry = self.pods.entry(uid.clone()).or_insert_with(|| Entry {
                    target: target.clone(),
                    cause,
                    wanted: Json::default(),
                    written: None,
                    is_last: false,
                    pause: limits::STATUS_BACKOFF.first,
                });
                entry.target = target;
                entry.cause = cause;
                entry.wanted = status;
                entry.is_last |= is_last;
                self.due.push(uid);
            }
            Message::Repeat { uid } => {
                if let Some(entry) = self.pods.get_mut(&uid) {
                    entry.written = None;
                }
            }
            Message::Forget { uid } => drop(self.pods.remove(&uid)),
        }
    }

    fn start_writes(&mut self) {
        let mut waiting = Vec::new();
        for uid in std::mem::take(&mut self.due) {
            let is_full = self.writes.len() >= limits::PARALLEL_STATUS_WRITES;
            if is_full || self.in_flight.contains(&uid) {
                waiting.push(uid);
                continue;
            }
            let Some(entry) = self.pods.get(&uid) else { continue };
            let is_known = entry.written.as_ref() == Some(&entry.wanted);
            if is_known && !entry.is_last {
                continue;
            }
            self.in_flight.insert(uid.clone());
            let (link, target, is_last) = (self.link.clone(), entry.target.clone(), entry.is_last);
            let (wanted, skip) = (entry.wanted.clone(), is_known);
            self.writes.spawn(entry.cause.scope(async move {
                let mut result = Written::Done;
                if !skip {
                    result = write(link.as_ref(), &target, &wanted, is_last).await;
                }
                if is_last && matches!(result, Written::Done) {
                    result = delete(link.as_ref(), &target).await;
                }
                Outcome { uid, attempted: wanted, result }
            }));
        }
        waiting.dedup();
        self.due = waiting;
    }

    fn done(&mut self, outcome: Outcome) {
        self.in_flight.remove(&outcome.uid);
        let Some(entry) = self.pods.get_mut(&outcome.uid) else { return };
        match outcome.result {
            Written::Done => {
                entry.pause = limits::STATUS_BACKOFF.first;
                entry.written = Some(outcome.attempted);
                if entry.written.as_ref() != Some(&entry.wanted) {
                    self.due.push(outcome.uid);
                }
            }
            Written::Gone => drop(self.pods.remove(&outcome.uid)),
            Written::Retry => self.due.push(outcome.uid),
            Written::Failed => {
                let (pause, uid) = (entry.pause, outcome.uid);
                entry.pause = limits::STATUS_BACKOFF.after(pause);
                self.in_flight.insert(uid.clone());
                self.pauses.spawn(async move {
                    tokio::time::sleep(pause).await;
                    Outcome { uid, attempted: Json::default(), result: Written::Retry }
                });
            }
        }
    }
}

async fn write(link: &dyn ApiLink, target: &Target, status: &str, is_last: bool) -> Written {
    match link
        .write_pod_status(
            &target.key,
            &target.uid,
            serde_json::from_str(status).expect("`to_patch` wrote it"),
        )
        .await
    {
        Ok(pod) if pod.metadata.uid.as_deref() == Some(&target.uid) => Written::Done,
        Ok(_) => Written::Gone,
        Err(error) if error.is_not_found() || error.is_conflict() => {
            debug!(pod = %target.key, %error, "the pod is gone; its status is dropped");
            Written::Gone
        }
        Err(error) if is_last && error.is_invalid() => {
            warn!(pod = %target.key, %error, "the last status is refused; the pod is deleted without it");
            Written::Done
        }
        Err(error) => {
            warn!(pod = %target.key, %error, "status not written; tried again");
            Written::Failed
        }
    }
}

async fn delete(link: &dyn ApiLink, target: &Target) -> Written {
    match link.delete_pod(&target.key, &target.uid).await {
        Ok(()) => Written::Gone,
        Err(error) if error.is_not_found() || error.is_conflict() => Written::Gone,
        Err(error) => {
            warn!(pod = %target.key, %error, "pod not deleted; tried again");
            Written::Failed
        }
    }
}
