//! The pod lifecycle event generator: lists what the runtime has and says whose pods changed.
//!
//! An event of the runtime causes a look, and further ones with doubling pauses, because the lists may lag behind the event.
//! The pauses end at [`limits::RESYNC`], which bounds the cost of a lost event. Nothing is derived from an event itself.
//! A runtime without events is listed every [`limits::RELIST`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, TryFutureExt, TryStreamExt};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};

use crate::pod::label;
use crate::runtime::{Result, Runtime};
use crate::{limits, metrics};

/// One look.
#[derive(Debug, Clone, Default)]
pub struct Seen {
    /// Pods whose sandboxes or containers changed.
    pub changed: Vec<String>,
    /// Every pod that has something.
    pub all: BTreeSet<String>,
}

pub struct Relist {
    runtime: Arc<dyn Runtime>,
    looks: mpsc::Sender<Seen>,
    generation: watch::Sender<u64>,
    last: BTreeMap<String, BTreeSet<(String, i32)>>,
    answers: bool,
}

impl Relist {
    /// The receiver of the generation is told whenever anything changed.
    pub fn new(runtime: Arc<dyn Runtime>, looks: mpsc::Sender<Seen>) -> (Self, watch::Receiver<u64>) {
        let (generation, changes) = watch::channel(0);
        (Self { runtime, looks, generation, last: BTreeMap::new(), answers: true }, changes)
    }

    pub async fn run(mut self, shutdown: CancellationToken) {
        let work = async {
            loop {
                self.follow_events().await;
                for _ in 0..limits::RELISTS_WITHOUT_EVENTS {
                    sleep(limits::RELIST).await;
                    self.look().await;
                }
            }
        };
        shutdown.run_until_cancelled(work).await;
    }

    /// Returns when the stream is refused or ends, as CRI-O's does at once without `enable_pod_events`.
    async fn follow_events(&mut self) {
        let runtime = self.runtime.clone();
        let mut bursts =
            runtime.events().try_flatten_stream().map_ok(drop).try_ready_chunks(limits::EVENT_QUEUE);
        let mut pause = Duration::ZERO;
        loop {
            self.look().await;
            sleep(limits::LEAST_PAUSE).await;
            let longest = if self.answers { limits::RESYNC } else { limits::RELIST };
            pause = match timeout(pause.min(longest), bursts.next()).await {
                Ok(Some(Ok(_))) => Duration::ZERO,
                Ok(end) => return debug!(?end, "no events from the runtime; it is listed each second"),
                Err(_) => limits::Backoff { first: limits::LEAST_PAUSE, longest }.after(pause),
            };
        }
    }

    async fn look(&mut self) {
        let looked = self.try_look().await;
        match (std::mem::replace(&mut self.answers, looked.is_ok()), looked) {
            (false, Ok(())) => info!("the container runtime answers again"),
            (true, Err(error)) => {
                warn!(%error, "the container runtime does not answer; pods stay as they are")
            }
            (true, Ok(())) | (false, Err(_)) => {}
        }
    }

    async fn try_look(&mut self) -> Result<()> {
        let now = list(self.runtime.as_ref()).await?;
        let uids: BTreeSet<&String> = now.keys().chain(self.last.keys()).collect();
        let changed: Vec<String> =
            uids.into_iter().filter(|uid| now.get(*uid) != self.last.get(*uid)).cloned().collect();
        let all = now.keys().cloned().collect();
        self.last = now;
        if !changed.is_empty() {
            debug!(pods = changed.len(), "pods changed in the runtime");
            self.generation.send_modify(|generation| *generation += 1);
        }
        self.looks.send(Seen { changed, all }).await.ok();
        Ok(())
    }
}

async fn list(runtime: &dyn Runtime) -> Result<BTreeMap<String, BTreeSet<(String, i32)>>> {
    let mut pods: BTreeMap<String, BTreeSet<(String, i32)>> = BTreeMap::new();
    let began = Instant::now();
    let (sandboxes, containers) =
        tokio::try_join!(runtime.list_sandboxes(None), runtime.list_containers(None))?;
    metrics::relisted(&sandboxes, &containers, began.elapsed());
    let sandboxes = sandboxes.into_iter().map(|s| (s.labels, s.id, s.state));
    let containers = containers.into_iter().map(|c| (c.labels, c.id, c.state));
    for (mut labels, id, state) in sandboxes.chain(containers) {
        if let Some(uid) = labels.remove(label::POD_UID) {
            pods.entry(uid).or_default().insert((id, state));
        }
    }
    Ok(pods)
}
