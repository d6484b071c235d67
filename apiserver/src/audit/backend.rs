//! One task for each backend: takes events from the queue in batches and delivers them.

use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::sink::{BackendState, Queued};
use super::webhook::AuditWebhook;
use crate::limits;
use balsa_base::log_file::LogFile;

pub struct Backend {
    pub queue: mpsc::Receiver<Queued>,
    pub batching: Batching,
    pub target: Target,
    pub state: Arc<BackendState>,
}

pub enum Target {
    Output,
    File(LogFile),
    Webhook(Arc<AuditWebhook>),
}

/// When a batch is complete.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Batching {
    pub most_events: usize,
    pub most_bytes: usize,
    pub longest_wait: Duration,
    pub throttle: Option<Throttle>,
}

/// Batches that may be sent: `burst` at once, and `per_second` in the long run.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Throttle {
    pub per_second: f64,
    pub burst: u32,
}

impl Backend {
    /// Until `shutdown`; what is queued then is still delivered, if that does not take too long.
    pub async fn run(self, shutdown: CancellationToken) {
        let patience = async {
            shutdown.cancelled().await;
            tokio::time::sleep(limits::SHUTDOWN_GRACE).await;
        };
        tokio::select! {
            () = self.deliver(&shutdown) => {}
            () = patience => tracing::warn!("audit events are lost: their backend did not take them in time"),
        }
    }

    async fn deliver(mut self, shutdown: &CancellationToken) {
        let mut pace = Pace::new(self.batching.throttle);
        let mut calls = JoinSet::new();
        loop {
            let batch = self.next_batch(shutdown).await;
            if batch.is_empty() {
                break;
            }
            pace.wait().await;
            self.target = match self.target {
                Target::Webhook(webhook) => {
                    // Each holds the room of its events in the queue until it is done.
                    while calls.len() >= limits::AUDIT_WEBHOOK_CALLS {
                        calls.join_next().await;
                    }
                    let (called, state, shutdown) = (webhook.clone(), self.state.clone(), shutdown.clone());
                    calls.spawn(async move {
                        let sent = called.send(&batch, &shutdown).await;
                        settle(batch, sent, &state);
                    });
                    Target::Webhook(webhook)
                }
                written => {
                    let (target, written) = write(written, &batch).await;
                    settle(batch, written, &self.state);
                    target
                }
            };
        }
        while calls.join_next().await.is_some() {}
    }

    /// Empty at the end.
    async fn next_batch(&mut self, shutdown: &CancellationToken) -> Vec<Queued> {
        let mut batch: Vec<Queued> = Vec::new();
        let mut bytes = 0;
        let mut deadline = None;
        while batch.len() < self.batching.most_events && bytes < self.batching.most_bytes {
            let wait = async {
                match deadline {
                    Some(deadline) => tokio::time::sleep_until(deadline).await,
                    None => std::future::pending().await,
                }
            };
            let next = tokio::select! {
                biased;
                next = self.queue.recv() => next,
                () = wait => break,
                () = shutdown.cancelled() => break,
            };
            let Some(next) = next else { break };
            bytes += next.text.len();
            batch.push(next);
            deadline = deadline.or_else(|| Some(Instant::now() + self.batching.longest_wait));
        }
        batch
    }
}

/// Files are written on a thread that may wait for the disk.
async fn write(target: Target, batch: &[Queued]) -> (Target, Result<(), String>) {
    let lines: Vec<u8> = batch.iter().flat_map(|event| event.text.iter().copied()).collect();
    let written = balsa_base::task::spawn_blocking(move || {
        let (target, written) = match target {
            Target::File(mut file) => {
                let written = file.write(&lines);
                (Target::File(file), written)
            }
            other => (other, std::io::stdout().lock().write_all(&lines)),
        };
        (target, written.map_err(|error| error.to_string()))
    });
    written.await.expect("writing does not panic, and nobody aborts it")
}

fn settle(batch: Vec<Queued>, outcome: Result<(), String>, state: &BackendState) {
    match &outcome {
        Ok(()) => state.is_stuck.store(false, Ordering::Relaxed),
        Err(error) => {
            state.lost.inc_by(batch.len() as u64);
            tracing::error!(error, events = batch.len(), "audit events are lost");
        }
    }
    for event in batch {
        if let Some(delivered) = event.delivered {
            // The request may have gone on.
            let _ = delivered.send(outcome.is_ok());
        }
    }
}

/// A bucket of permissions to send, which fills with time.
struct Pace {
    throttle: Option<Throttle>,
    left: f64,
    since: Instant,
}

impl Pace {
    fn new(throttle: Option<Throttle>) -> Pace {
        Pace { throttle, left: throttle.map_or(0.0, |throttle| throttle.burst.into()), since: Instant::now() }
    }

    async fn wait(&mut self) {
        let Some(Throttle { per_second, burst }) = self.throttle else { return };
        let now = Instant::now();
        self.left = (self.left + now.duration_since(self.since).as_secs_f64() * per_second).min(burst.into());
        (self.since, self.left) = (now, self.left - 1.0);
        if self.left < 0.0 {
            tokio::time::sleep(Duration::from_secs_f64(-self.left / per_second)).await;
        }
    }
}
