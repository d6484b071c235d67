//! The parts of the process: started with a readiness signal, stopped in reverse order, none outliving a failure.
//!
//! The store and the API server have the main runtime. Their clients in this process share a second one, so that a busy
//! controller, a flood at the ingress or a backup that waits for its disk takes no thread from them.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use futures::FutureExt;
use tokio::runtime::{Handle, Runtime};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::cluster::machines::state::Removed;
use crate::host::part::Part;

/// How long a part may take to stop cleanly before it is left behind.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// A part that takes longer to start is probably waiting for other machines.
const SLOW_START: Duration = Duration::from_secs(15);

pub struct Parts {
    started: Instant,
    /// `None` only while `self` is dropped.
    clients: Option<Runtime>,
    running: BTreeMap<Part, (CancellationToken, JoinHandle<()>)>,
    starting: BTreeMap<Part, oneshot::Receiver<()>>,
    ended_sender: mpsc::Sender<anyhow::Error>,
    ended: mpsc::Receiver<anyhow::Error>,
}

impl Parts {
    pub fn new(started: Instant) -> Result<Self> {
        let clients = crate::host::runtime::builder().thread_name("clients").build();
        let clients = Some(clients.context("start the runtime of the controllers")?);
        // Each part ends once.
        let (ended_sender, ended) = mpsc::channel(Part::ALL.len());
        Ok(Self {
            started,
            clients,
            running: BTreeMap::new(),
            starting: BTreeMap::new(),
            ended_sender,
            ended,
        })
    }

    /// Starts a part as a task of its own. The part fires the sender when it serves.
    pub fn start<F, Fut, E>(&mut self, part: Part, run: F)
    where
        F: FnOnce(oneshot::Sender<()>, CancellationToken) -> Fut,
        Fut: Future<Output = Result<(), E>> + Send + 'static,
        E: Into<anyhow::Error>,
    {
        let (ready, is_ready) = oneshot::channel();
        let token = CancellationToken::new();
        let work = AssertUnwindSafe(Box::pin(run(ready, token.clone()))).catch_unwind();
        let ended = self.ended_sender.clone();
        let runtime = match (part, &self.clients) {
            (Part::Store | Part::Apiserver | Part::NodeAgent, _) | (_, None) => Handle::current(),
            (_, Some(clients)) => clients.handle().clone(),
        };
        let task = runtime.spawn(async move {
            let end = match work.await.map(|result| result.map_err(Into::<anyhow::Error>::into)) {
                Ok(Ok(())) => anyhow!("{part} ended by itself"),
                Ok(Err(error)) if part == Part::Keeper || error.is::<Removed>() => error,
                Ok(Err(error)) => error.context(format!("{part} failed")),
                Err(_) => anyhow!("{part} panicked"),
            };
            // The receiver lives as long as `Parts`.
            let _ = ended.send(end).await;
        });
        self.running.insert(part, (token, task));
        self.starting.insert(part, is_ready);
    }

    /// Waits until a part serves and says so. Returns at once for a part that was not started.
    pub async fn wait(&mut self, part: Part, address: &str) -> Result<()> {
        if !self.starting.contains_key(&part) {
            return Ok(());
        }
        let started = self.started;
        let mut ready = std::pin::pin!(self.until_ready(part));
        if let Ok(outcome) = tokio::time::timeout(SLOW_START, &mut ready).await {
            outcome?;
        } else {
            println!("  {part:<12} is still starting; it needs {}", part.needs());
            ready.await?;
        }
        println!("  {part:<12} ready after {:.2} s  {address}", started.elapsed().as_secs_f64());
        Ok(())
    }

    /// Like [`Self::wait`], but prints nothing. Both can be cancelled and called again.
    pub async fn until_ready(&mut self, part: Part) -> Result<()> {
        let Some(ready) = self.starting.get_mut(&part) else { return Ok(()) };
        tokio::select! {
            biased;
            error = self.ended.recv() => return Err(error.expect("`self` holds a sender")),
            Ok(()) = ready => {}
        }
        self.starting.remove(&part);
        Ok(())
    }

    pub async fn first_failure(&mut self) -> anyhow::Error {
        self.ended.recv().await.expect("`self` holds a sender")
    }

    /// Stops what runs, clients first.
    pub async fn stop(&mut self) {
        while let Some((part, (token, task))) = self.running.pop_first() {
            token.cancel();
            let abort = task.abort_handle();
            if tokio::time::timeout(STOP_TIMEOUT, task).await.is_err() {
                tracing::warn!(%part, "did not stop in time");
                abort.abort();
            }
        }
    }
}

impl Drop for Parts {
    fn drop(&mut self) {
        // A plain drop would block, which a task must not.
        if let Some(clients) = self.clients.take() {
            clients.shutdown_background();
        }
    }
}
