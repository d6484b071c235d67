//! The eviction loop: measure, publish the pressure, delete garbage, evict one pod.

use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use balsa_base::task::spawn_blocking;
use k8s_openapi::api::core::v1::Pod;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;

use super::Settings;
use super::monitor::{Monitor, Shortage};
use super::rank::{self, Candidate};
use super::usage::Meter;
use super::{end, reclaim};
use crate::admission::Ledger;
use crate::cgroup::{KUBEPODS, Tree};
use crate::event::Level;
use crate::host::pressure::Pressure;
use crate::host::signals::Reading;
use crate::host::signals::{self, Disk, Signal};
use crate::host::spare::Spare;
use crate::host::thresholds::Thresholds;
use crate::image_gc::Collector;
use crate::pod::facts::{self, Pods};
use crate::runtime::Result;
use crate::worker::task::Shared;
use crate::{blocking, limits};

pub struct Config {
    /// The hard thresholds.
    pub thresholds: Thresholds,
    pub settings: Settings,
    pub pressure_transition: Duration,
    pub reserved_memory_bytes: i64,
}

pub struct Evictor {
    shared: Arc<Shared>,
    ledger: Ledger,
    pods: watch::Receiver<Pods>,
    monitor: Monitor,
    images: Collector,
    spare: Spare,
    /// The limit of `/kubepods`.
    pods_memory_bytes: Option<u64>,
    image_fs: Option<PathBuf>,
    pressure: watch::Sender<Option<Pressure>>,
}

impl Evictor {
    pub fn new(
        config: Config,
        images: Collector,
        shared: Arc<Shared>,
        ledger: Ledger,
        pods: watch::Receiver<Pods>,
    ) -> Self {
        let reserved = config.reserved_memory_bytes;
        let is_limited = shared.cgroup_settings.limits_pods && reserved > 0;
        Self {
            monitor: Monitor::new(config.thresholds, config.settings, config.pressure_transition),
            images,
            spare: Spare::new(&shared.paths.root_dir),
            pods_memory_bytes: is_limited.then(|| (shared.resources.memory_bytes - reserved).cast_unsigned()),
            shared,
            ledger,
            pods,
            image_fs: None,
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
        let Some(mut shortage) = self.measure().await.filter(|_| self.ledger.is_open()) else {
            return Ok(());
        };
        let message = format!("Attempting to reclaim {}", shortage.reading.signal.resource());
        self.shared.node_event(Level::Warning, "EvictionThresholdMet", message);
        if let Signal::Bytes(disk) | Signal::Inodes(disk) = shortage.reading.signal {
            let paths = self.shared.paths.clone();
            if self.is_same_device(disk, Disk::Node).await
                && blocking::run(move || crate::pod::kept_logs::clear(&paths)).await
                && self.measure().await.is_none()
            {
                return Ok(());
            }
            self.reclaim(disk).await;
            let Some(left) = self.measure().await else { return Ok(()) };
            shortage = left;
        }
        match self.victim(shortage.reading.signal).await? {
            Some((pod, excess)) => self.evict(&pod, shortage, &excess).await,
            None => self.make_room(shortage).await,
        }
        Ok(())
    }

    /// Publishes the pressure and returns the most urgent shortage.
    async fn measure(&mut self) -> Option<Shortage> {
        let (shared, image_fs, limit) = (self.shared.clone(), self.image_fs.clone(), self.pods_memory_bytes);
        let reading = spawn_blocking(move || {
            let mut readings = signals::read(&shared.paths.root_dir, image_fs.as_deref());
            readings.extend(limit.and_then(|limit| allocatable_memory(&shared.cgroup_tree(), limit)));
            readings
        });
        let shortage = self.monitor.step(&reading.await.ok()?, Instant::now());
        let pressure = self.monitor.pressure();
        self.ledger.set_pressure(pressure);
        self.pressure.send_if_modified(|old| old.replace(pressure) != Some(pressure));
        if !pressure.disk {
            self.spare.hold().await;
        }
        shortage
    }

    async fn reclaim(&self, disk: Disk) {
        let pods = self.pods.borrow().clone();
        for pod in pods.values().filter(|pod| facts::is_terminal(pod)) {
            reclaim::ended_pod(&self.shared, facts::uid(pod)).await;
        }
        if self.is_same_device(disk, Disk::Image).await {
            self.images.free(u64::MAX).await;
        }
        sleep(limits::RECLAIM_SETTLE).await;
    }

    async fn is_same_device(&self, one: Disk, other: Disk) -> bool {
        let (shared, image_fs) = (self.shared.clone(), self.image_fs.clone());
        blocking::run(move || {
            let meter = Meter { shared: &shared, stats: &[], image_fs: image_fs.as_deref() };
            meter.device(one) == meter.device(other)
        })
        .await
    }

    async fn evict(&mut self, pod: &Pod, shortage: Shortage, excess: &str) {
        crate::metrics::evicted(shortage.reading.signal.name());
        let (shared, ledger) = (self.shared.clone(), self.ledger.clone());
        let grace =
            Duration::from_secs(facts::grace_seconds(pod).min(shortage.terms.grace_seconds).cast_unsigned());
        let mut ending = pin!(end(&ledger, &shared.paths, pod, shortage.message() + excess, shortage.terms));
        // The spare space is released only after the victim was killed, which would otherwise fill it too.
        let mut ended = timeout(grace.saturating_add(limits::EVICTION_KILLED), &mut ending).await;
        if ended.is_err() {
            self.make_room(shortage).await;
            ended = timeout(limits::EVICTION_END, ending).await;
        }
        if ended == Ok(true) && shortage.reading.signal.is_of_disk() {
            reclaim::ended_pod(&shared, facts::uid(pod)).await;
        }
    }

    async fn make_room(&mut self, Shortage { reading, .. }: Shortage) {
        if reading.signal.is_of_disk() {
            self.spare.release().await;
        }
    }

    /// Also returns the sentences about its containers' use.
    async fn victim(&self, signal: Signal) -> Result<Option<(Arc<Pod>, String)>> {
        let stats = self.shared.runtime.container_stats().await?;
        let requests = self.ledger.evictable(signal.resource());
        let (shared, pods, image_fs) =
            (self.shared.clone(), self.pods.borrow().clone(), self.image_fs.clone());
        let measuring = spawn_blocking(move || {
            let meter = Meter { shared: &shared, stats: &stats, image_fs: image_fs.as_deref() };
            let candidates = pods.values().filter_map(|pod| {
                Some(Candidate {
                    requested: *requests.get(facts::uid(pod))?,
                    uid: facts::uid(pod).to_owned(),
                    priority: facts::spec(pod).priority.unwrap_or_default(),
                    used: meter.used(pod, signal).cast_signed(),
                })
            });
            let uid = rank::victim(&candidates.collect::<Vec<_>>())?.uid.clone();
            let pod = pods.values().find(|pod| facts::uid(pod) == uid)?;
            Some((pod.clone(), meter.excess(pod, signal)))
        });
        // The task is cancelled only at shutdown.
        Ok(measuring.await.unwrap_or_default())
    }
}

fn allocatable_memory(tree: &Tree, total: u64) -> Option<Reading> {
    Some(Reading {
        signal: Signal::AllocatableMemory,
        available: total.saturating_sub(tree.working_set(KUBEPODS)?),
        total,
    })
}
