//! One run of a scenario: start, strike on time, heal, look, judge.
//!
//! The thread of the caller owns the cluster and the clock of the faults; clients run on the gateway's threads. A Ctrl-C
//! ends the run early, with everything healed and a report of what there is.

use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_chaos_engine::history::{Collected, History, Recorder};
use tokio_util::sync::CancellationToken;

use super::strikes::Strikes;
use super::{StoreScenario, finish};
pub use crate::compat::scenario::{run, run_with};
use crate::workloads::{self, Context as WorkloadContext};
use crate::{Setup, StoreCluster, Target, process, sweep};

/// Until the first member serves; a first start makes databases on a busy machine.
const START_MAX: Duration = Duration::from_secs(60);
/// Clients go on for this time after healing, so that the history shows that the store is alive again.
const CALM: Duration = Duration::from_secs(2);

/// What the command line adds to a scenario.
pub struct Options {
    pub target: Target,
    /// The program that members are upgraded from, where a scenario does that.
    pub older: Option<PathBuf>,
    pub seed: u64,
    /// Instead of the scenario's own.
    pub duration: Option<Duration>,
    /// The folder of this run; it must exist.
    pub folder: PathBuf,
    /// Called now and then with a line on how it goes.
    pub progress: fn(&str),
}

/// Set by a signal handler: the run ends at the next tick.
pub static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// The first Ctrl-C sets [`INTERRUPTED`] and says `what` comes of it; the second one ends the program.
pub fn watch_for_interruption(what: &'static str) -> Result<()> {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().context("start a runtime")?;
    std::thread::spawn(move || {
        runtime.block_on(async {
            while tokio::signal::ctrl_c().await.is_ok() {
                if INTERRUPTED.swap(true, Ordering::Relaxed) {
                    std::process::exit(130);
                }
                eprintln!("{what}");
            }
        });
    });
    Ok(())
}

struct Run<'a> {
    scenario: &'a StoreScenario,
    options: &'a Options,
    cluster: StoreCluster,
    recorder: Recorder,
}

impl StoreScenario {
    /// Runs to the end and returns what was seen; the history is in the folder as well.
    pub fn run(&self, options: &Options) -> Result<History> {
        ensure!(
            options.older.is_some() || !self.needs_older(),
            "{} upgrades members from an older program: name it with --older-binary",
            self.name
        );
        let data = sweep::temp_dir().context("make a data directory")?;
        let mut cluster = StoreCluster::start(&Setup {
            members: self.members,
            target: &options.target,
            older: options.older.as_deref(),
            release: self.starts_with,
            data: data.path(),
            logs: &options.folder,
            forgetful: self.disk.forgetful(),
            tls: self.tls,
        })?;
        cluster.wait_serving(START_MAX)?;
        let (recorder, collected) = Recorder::start(options.folder.join("history.jsonl"))?;
        Run { scenario: self, options, cluster, recorder }.go(collected)
    }
}

impl Run<'_> {
    fn go(mut self, collected: Collected) -> Result<History> {
        let stop = CancellationToken::new();
        let context = WorkloadContext {
            members: self.cluster.endpoints(),
            recorder: self.recorder.clone(),
            timeout: self.scenario.request_timeout,
            seed: self.options.seed,
            stop: stop.clone(),
        };
        let plans = self.scenario.workloads.clone();
        let mut clients = self.cluster.gateway().run(async move { workloads::start(&plans, &context) });
        let length = self.options.duration.unwrap_or(self.scenario.duration);
        let mut strikes = Strikes::new(self.recorder.clone(), self.options.seed);
        let faults = &self.scenario.faults;
        let struck = strikes.play(&mut self.cluster, faults, length, self.options, |_| {});
        let healed = strikes.heal(&mut self.cluster);
        drop(strikes);
        std::thread::sleep(CALM);
        stop.cancel();
        self.cluster.gateway().run(async move { while clients.join_next().await.is_some() {} });
        finish::finish(&mut self.cluster, &self.recorder);
        drop(self.recorder);
        let history = collected.finish()?;
        struck.and(healed)?;
        Ok(history)
    }
}

/// Version of the program under test, as it says itself.
pub fn version(target: &Target) -> Result<String> {
    let program = match target {
        Target::Balsa => crate::binary("balsa")?,
        Target::Etcd(path) => path.clone(),
    };
    process::version(Command::new(&program)).with_context(|| format!("run {} --version", program.display()))
}
