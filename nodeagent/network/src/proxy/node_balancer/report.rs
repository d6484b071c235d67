//! Keeps the report in an annotation of this Node, and follows the label that excludes the node.
//!
//! It is a task of its own, so that the proxy gives a port back to the host even while the API server does not answer.

use std::time::Duration;

use balsa_base::backoff::Backoff;
use balsa_client::{Client, Event, ObjectRef, Patch, Reflector, Scope};
use futures::future::OptionFuture;
use k8s_openapi::api::core::v1::Node;
use serde_json::json;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::warn;

const ANNOTATION: &str = "network.balsa.local/load-balancers";
const EXCLUDED: &str = "node.kubernetes.io/exclude-from-external-load-balancers";
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// The pauses between writes while the Node does not show the report.
const RETRY: Backoff = Backoff { first: Duration::from_secs(1), longest: Duration::from_secs(30) };

pub struct Reporter {
    client: Client,
    node_name: String,
    /// `None` until there is a decision, and `Some(None)` for no report.
    wanted: watch::Sender<Option<Option<String>>>,
    is_excluded: (watch::Sender<Option<bool>>, watch::Receiver<Option<bool>>),
    running: Option<DropGuard>,
}

/// The parts of the Node that matter here.
struct Stored {
    is_excluded: bool,
    report: Option<String>,
}

impl Reporter {
    pub fn new(client: Client, node_name: String) -> Self {
        Self {
            client,
            node_name,
            wanted: watch::Sender::new(None),
            is_excluded: watch::channel(None),
            running: None,
        }
    }

    pub fn start(&mut self) {
        if self.running.is_none() {
            let stop = CancellationToken::new();
            let work = keep(
                self.client.clone(),
                self.node_name.clone(),
                self.wanted.subscribe(),
                self.is_excluded.0.clone(),
            );
            balsa_base::task::spawn(stop.clone().run_until_cancelled_owned(work));
            self.running = Some(stop.drop_guard());
        }
    }

    pub fn is_excluded(&self) -> Option<bool> {
        *self.is_excluded.1.borrow()
    }

    /// Safe to cancel.
    pub async fn exclusion_change(&mut self) {
        self.is_excluded.1.changed().await.expect("this struct holds a sender");
    }

    pub fn publish(&self, report: Option<String>) {
        set(&self.wanted, Some(report));
    }
}

/// Removes the report of an earlier start, for a node that no longer runs the proxy.
pub async fn withdraw(client: Client, node_name: String) {
    let mut pause = RETRY.first;
    while !write(&client, &node_name, None).await {
        sleep(pause).await;
        pause = RETRY.after(pause);
    }
}

async fn keep(
    client: Client,
    node_name: String,
    mut wanted: watch::Receiver<Option<Option<String>>>,
    is_excluded: watch::Sender<Option<bool>>,
) {
    let scope = Scope { field_selector: format!("metadata.name={node_name}"), ..Scope::default() };
    let mut reflector = Reflector::digesting(client.clone(), scope, |node: Node| Stored {
        is_excluded: node.metadata.labels.is_some_and(|labels| labels.contains_key(EXCLUDED)),
        report: node.metadata.annotations.and_then(|mut all| all.remove(ANNOTATION)),
    });
    let mut events = reflector.subscribe();
    let following = async {
        let mut stored = None;
        let mut pause = RETRY.first;
        let mut earliest = Instant::now();
        loop {
            let report = wanted.borrow_and_update().clone();
            let due = report.filter(|report| stored.as_ref().is_some_and(|stored| stored != report));
            if due.is_none() {
                (pause, earliest) = (RETRY.first, Instant::now());
            }
            tokio::select! {
                event = events.recv() => match event {
                    Some(Event::Applied { new, .. }) => {
                        set(&is_excluded, Some(new.is_excluded));
                        stored = Some(new.report.clone());
                    }
                    Some(Event::Deleted(_)) => stored = None,
                    Some(Event::Restarted | Event::Synced(_)) => {}
                    None => return,
                },
                Ok(()) = wanted.changed() => {}
                Some(()) = OptionFuture::from(due.is_some().then(|| sleep_until(earliest))) => {
                    write(&client, &node_name, due.flatten()).await;
                    (pause, earliest) = (RETRY.after(pause), Instant::now() + pause);
                }
            }
        }
    };
    tokio::join!(reflector.run(CancellationToken::new()), following);
}

/// Returns false if another attempt is needed.
async fn write(client: &Client, node_name: &str, report: Option<String>) -> bool {
    let patch = Patch::Merge(json!({ "metadata": { "annotations": { ANNOTATION: report } } }));
    let error =
        match timeout(CALL_TIMEOUT, client.patch::<Node>(&ObjectRef::new("", node_name), &patch)).await {
            Ok(Ok(_)) => return true,
            Ok(Err(error)) if error.is_not_found() => return true,
            Ok(Err(error)) => error.to_string(),
            Err(elapsed) => elapsed.to_string(),
        };
    warn!(%error, "the node's load balancer ports were not reported; trying again");
    false
}

fn set<T: PartialEq>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|known| std::mem::replace(known, value) != *known);
}
