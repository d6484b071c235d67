//! The eviction loop: measure, publish the pressure, delete garbage, evict one pod.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;

use super::rank::{self, Candidate};
use super::signals::{self, Shortage, Signal};
use super::usage::Meter;
use super::{Pressure, reclaim};
use crate::admission::Ledger;
use crate::config::{Config, RuntimeChoice};
use crate::limits;
use crate::node::thresholds::Thresholds;
use crate::pod::dispatch::Pods;
use crate::pod::facts;
use crate::pod::worker::Shared;
use crate::runtime::Result;

pub struct Evictor {
    shared: Arc<Shared>,
    ledger: Ledger,
    pods: watch::Receiver<Pods>,
    thresholds: Thresholds,
    transition: Duration,
    /// The images of a runtime that others use too are not ours to delete.
    owns_images: bool,
    image_fs: Option<PathBuf>,
    last_short: BTreeMap<Signal, Instant>,
    /// Its garbage must go even if the API server has not heard of its end.
    last_victim: Option<String>,
    pressure: watch::Sender<Option<Pressure>>,
}

impl Evictor {
    pub fn new(config: &Config, shared: Arc<Shared>, ledger: Ledger, pods: watch::Receiver<Pods>) -> Self {
        Self {
            shared,
            ledger,
            pods,
            thresholds: config.thresholds,
            transition: config.pressure_transition,
            owns_images: matches!(config.runtime, RuntimeChoice::Supervised(_)),
            image_fs: None,
            last_short: BTreeMap::new(),
            last_victim: None,
            pressure: watch::Sender::default(),
        }
    }

    /// `None` until the first round.
    pub fn pressure(&self) -> watch::Receiver<Option<Pressure>> {
        self.pressure.subscribe()
    }

    /// Runs until it is dropped.
    pub async fn run(mut self) {
        loop {
            if let Err(error) = self.round().await {
                warn!(%error, "the runtime does not report the usage of pods, so none is evicted");
            }
            sleep(limits::EVICTION_ROUND).await;
        }
    }

    async fn round(&mut self) -> Result<()> {
        if self.image_fs.is_none() {
            self.image_fs = self.shared.runtime.image_fs_path().await;
        }
        let mut shortage = self.measure();
        if !self.ledger.is_open() {
            return Ok(());
        }
        if shortage.is_some_and(|shortage| shortage.signal.is_of_disk()) {
            if let Err(error) = self.reclaim().await {
                warn!(%error, "dead containers or unused images could not be removed");
            }
            sleep(limits::RECLAIM_SETTLE).await;
            shortage = self.measure();
        }
        let Some(shortage) = shortage else { return Ok(()) };
        if let Some(victim) = rank::victim(&self.candidates(shortage.signal).await?) {
            let ended =
                timeout(limits::EVICTION_END, self.ledger.evict(&victim.uid, shortage.message())).await;
            self.last_victim = (ended == Ok(true)).then(|| victim.uid.clone());
        }
        Ok(())
    }

    /// Publishes the pressure and returns the most urgent shortage.
    fn measure(&mut self) -> Option<Shortage> {
        let shortages =
            signals::shortages(&self.thresholds, &self.shared.paths.root_dir, self.image_fs.as_deref());
        self.last_short.retain(|_, seen| seen.elapsed() < self.transition);
        self.last_short.extend(shortages.iter().map(|shortage| (shortage.signal, Instant::now())));
        let pressure = Pressure::of(self.last_short.keys().copied());
        self.ledger.set_pressure(pressure);
        self.pressure.send_if_modified(|old| old.replace(pressure) != Some(pressure));
        shortages.first().copied()
    }

    async fn reclaim(&self) -> Result<()> {
        let pods = self.pods.borrow().clone();
        for pod in pods.values() {
            if facts::is_terminal(pod) || self.last_victim.as_deref() == Some(facts::uid(pod)) {
                reclaim::ended_pod(&self.shared, facts::uid(pod)).await?;
            }
        }
        if self.owns_images {
            reclaim::unused_images(self.shared.runtime.as_ref(), &pods).await?;
        }
        Ok(())
    }

    async fn candidates(&self, signal: Signal) -> Result<Vec<Candidate>> {
        let stats = self.shared.runtime.container_stats().await?;
        let requests = self.ledger.evictable(signal.resource());
        let (shared, pods, image_fs) =
            (self.shared.clone(), self.pods.borrow().clone(), self.image_fs.clone());
        let measuring = tokio::task::spawn_blocking(move || {
            let meter = Meter { shared: &shared, stats: &stats, image_fs: image_fs.as_deref() };
            let candidates = pods.values().filter_map(|pod| {
                Some(Candidate {
                    requested: *requests.get(facts::uid(pod))?,
                    uid: facts::uid(pod).to_owned(),
                    priority: facts::spec(pod).priority.unwrap_or_default(),
                    used: meter.used(pod, signal).cast_signed(),
                })
            });
            candidates.collect()
        });
        // The task is cancelled only at shutdown.
        Ok(measuring.await.unwrap_or_default())
    }
}
