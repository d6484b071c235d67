//! Holds logind's lock, and ends the pods when a shutdown is announced.

use std::convert::Infallible;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;

use super::bus::Descriptor;
use super::logind::{self, Logind};
use super::{DelayFile, Settings, stages};
use crate::admission::Ledger;
use crate::event::Level;
use crate::node::ready::Readiness;
use crate::pod::facts::{self, Pods};
use crate::pod::terms::Terms;
use crate::worker::task::Shared;
use crate::{eviction, limits};

const TERMINATED: &str = "Pod was terminated in response to imminent node shutdown.";

pub struct Inhibitor {
    shared: Arc<Shared>,
    ledger: Ledger,
    pods: watch::Receiver<Pods>,
    settings: Settings,
    pub(super) socket: PathBuf,
    pub(super) delay_file: DelayFile,
    is_shutting_down: watch::Sender<bool>,
}

impl Inhibitor {
    pub fn new(settings: Settings, shared: Arc<Shared>, ledger: Ledger, pods: watch::Receiver<Pods>) -> Self {
        Self {
            delay_file: DelayFile::of(&shared.paths.root_dir),
            shared,
            ledger,
            pods,
            settings,
            socket: logind::system_bus(),
            is_shutting_down: watch::Sender::default(),
        }
    }

    /// Runs until it is dropped. The node's readiness is the runtime's, except during a shutdown.
    pub async fn run(self, of_runtime: watch::Receiver<Readiness>, of_node: watch::Sender<Readiness>) {
        tokio::join!(self.stay_connected(), self.relay(of_runtime, of_node));
    }

    async fn relay(&self, mut of_runtime: watch::Receiver<Readiness>, of_node: watch::Sender<Readiness>) {
        let mut is_shutting_down = self.is_shutting_down.subscribe();
        loop {
            let mut readiness = of_runtime.borrow_and_update().clone();
            if *is_shutting_down.borrow_and_update() {
                readiness.runtime_problem = Some("node is shutting down".to_owned());
            }
            of_node.send_replace(readiness);
            tokio::select! {
                Ok(()) = of_runtime.changed() => {}
                _ = is_shutting_down.changed() => {}
            }
        }
    }

    async fn stay_connected(&self) {
        let limits::Backoff { first, longest } = limits::LOGIND_BACKOFF;
        let mut pause = Duration::ZERO;
        loop {
            let started = Instant::now();
            let Err(error) = self.follow().await;
            pause = if started.elapsed() > longest { first } else { limits::LOGIND_BACKOFF.after(pause) };
            if pause == first {
                warn!(%error, bus = %self.socket.display(), "pods get no grace at a shutdown until D-Bus and systemd-logind answer");
            }
            sleep(pause).await;
        }
    }

    async fn follow(&self) -> io::Result<Infallible> {
        let (mut logind, period) = (Logind::connect(&self.socket).await?, self.settings.period());
        if logind.is_shutting_down().await? {
            self.shut_down(&mut logind, None).await?;
        }
        if let Err(error) = self.delay_file.raise(&mut logind, period).await {
            warn!(%error, ?period, "logind waits less than the shutdown grace period; raise InhibitDelayMaxSec in logind.conf");
        }
        loop {
            self.tell(false);
            let lock = logind.lock().await?;
            logind.announces(true).await?;
            self.shut_down(&mut logind, Some(lock)).await?;
        }
    }

    /// Returns only if the shutdown is cancelled or the bus is lost. The pods end without a bus, too.
    async fn shut_down(&self, logind: &mut Logind, lock: Option<Descriptor>) -> io::Result<()> {
        self.tell(true);
        tokio::select! {
            Ok(()) = logind.announces(false) => return Ok(()),
            () = self.end_pods() => drop(lock),
        }
        logind.announces(false).await
    }

    fn tell(&self, is_shutting_down: bool) {
        self.ledger.set_shutting_down(is_shutting_down);
        if self.is_shutting_down.send_replace(is_shutting_down) != is_shutting_down {
            let message = format!(
                "Shutdown manager detected shutdown {}",
                if is_shutting_down { "event" } else { "cancellation" }
            );
            warn!("{message}");
            self.shared.node_event(Level::Normal, "Shutdown", message);
        }
    }

    async fn end_pods(&self) {
        // An agent that has just started does not know its pods yet.
        timeout(limits::SHUTDOWN_API, self.ledger.opened()).await.ok();
        let (stages, mut watched) = (self.settings.stages(), self.pods.clone());
        for (position, stage) in stages.iter().enumerate() {
            let pods = watched.borrow().clone();
            let terms =
                Terms { reason: "Terminated", grace_seconds: stage.seconds.into(), is_disruption: true };
            let own = pods.values().filter(|pod| stages::position(&stages, pod) == position);
            let endings = join_all(own.map(|pod| {
                eviction::end(&self.ledger, &self.shared.paths, pod, TERMINATED.to_owned(), terms)
            }));
            timeout(Duration::from_secs(stage.seconds.into()).max(limits::LEAST_PAUSE), endings).await.ok();
        }
        // Controllers replace a pod only when the API server has its last status.
        let is_told = |pods: &Pods| pods.values().all(|pod| facts::is_static(pod) || facts::is_terminal(pod));
        timeout(limits::SHUTDOWN_API, watched.wait_for(is_told)).await.ok();
    }
}
