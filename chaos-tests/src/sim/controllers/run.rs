//! One run from one seed: a user works while faults strike, then the faults end, and the cluster must come to rest.

use std::sync::Arc;

use anyhow::{Result, anyhow};
use balsa_chaos_engine::report::Verdict;
use balsa_chaos_engine::report::verdict::Ending;
use parking_lot::Mutex;
use tracing::subscriber::NoSubscriber;

use super::cluster::{Cluster, Shared, now_ms, sleep_ms};
use super::faults::FAULTS;
use super::history::History;
use super::properties::{self, desired_state, quiet_at_fixpoint};
use super::sabotage::Sabotage;
use super::{nodes, process, user};
use crate::sim::panics;

pub(super) const LOAD_MS: u64 = 120_000;
/// Covers the back-off of a work queue during the load, and the ten minutes for which a Job pauses after failures.
const SETTLE_MAX_MS: u64 = 900_000;
const LOOK_EVERY_MS: u64 = 20_000;

#[derive(Clone, Debug, Default)]
pub struct Options {
    pub seed: u64,
    pub sabotage: Option<Sabotage>,
    /// The numbers of the seed's faults that strike; all if `None`.
    pub faults: Option<Vec<usize>>,
    pub keep_trace: bool,
}

pub struct Outcome {
    pub verdict: Verdict,
    pub history: History,
    /// Empty unless it was asked for. The same options give the same trace, byte for byte.
    pub trace: String,
}

impl Outcome {
    pub fn violated(&self) -> Vec<&'static str> {
        self.verdict
            .checks
            .iter()
            .filter(|(_, check)| !check.violations.is_empty())
            .map(|(name, _)| *name)
            .collect()
    }
}

pub fn run(options: &Options) -> Result<Outcome> {
    // Without a subscriber, each span would be formatted for the `log` crate.
    let _ = tracing::subscriber::set_global_default(NoSubscriber::new());
    // Timers fire only when all tasks wait, so the order of tasks does not depend on how many were polled.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .event_interval(u32::MAX)
        .build()?;
    panics::watch();
    let played = runtime.block_on(runtime.spawn(play(options.clone())));
    let seen = panics::take();
    panics::unwatch();
    let cluster = played
        .map_err(|_| anyhow!("seed {}: the simulator panicked: {}", options.seed, seen.join("; ")))??;
    let mut history = std::mem::take(&mut cluster.lock().history);
    history.incidents.extend(seen);
    let trace = cluster.lock().trace.whole();
    Ok(Outcome { verdict: properties::judge(&history), history, trace })
}

/// Leaves out each fault without which the run still violates the same properties.
pub fn shrink(options: &Options) -> Result<Options> {
    let violated = run(options)?.violated();
    let mut kept = options.faults.clone().unwrap_or_else(|| (0..FAULTS).collect());
    for fault in kept.clone() {
        let fewer: Vec<_> = kept.iter().copied().filter(|other| *other != fault).collect();
        if run(&Options { faults: Some(fewer.clone()), ..options.clone() })?.violated() == violated {
            kept = fewer;
        }
    }
    Ok(Options { faults: Some(kept), ..options.clone() })
}

async fn play(options: Options) -> Result<Shared> {
    let cluster = Arc::new(Mutex::new(Cluster::new(&options)?));
    tokio::spawn(trace_faults(cluster.clone()));
    tokio::spawn(nodes::run(cluster.clone()));
    tokio::spawn(process::supervise(cluster.clone(), 1));
    tokio::spawn(process::supervise(cluster.clone(), 2));
    user::run(&cluster).await;
    if properties::judge(&cluster.lock().history).ending == Ending::Ok {
        while now_ms() < LOAD_MS + SETTLE_MAX_MS && !rests(&cluster.lock()) {
            sleep_ms(LOOK_EVERY_MS).await;
        }
        cluster.lock().history.ended_ms = Some(now_ms());
    }
    Ok(cluster)
}

fn rests(cluster: &Cluster) -> bool {
    quiet_at_fixpoint::recent_write(&cluster.history, now_ms()).is_none()
        && desired_state::flaws(&cluster.objects).is_empty()
}

async fn trace_faults(cluster: Shared) {
    let mut pause = Some(0);
    while let Some(ms) = pause {
        sleep_ms(ms).await;
        let cluster = cluster.lock();
        cluster.event(|| format!("faults: {:?}", Vec::from_iter(cluster.schedule.active())));
        pause = cluster.schedule.next_change_in_ms();
    }
}
