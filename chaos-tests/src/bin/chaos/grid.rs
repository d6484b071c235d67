//! `chaos grid`: prints the failover times of a store for each round trip and sync time, beside etcd's.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_chaos_engine::report;
use balsa_lab::grid::{Cell, SlowStore};
use balsa_lab::scenario::run::{INTERRUPTED, version, watch_for_interruption};
use balsa_lab::{Target, duration};

/// So many cells of a row run side by side. They mostly wait.
const CELLS_AT_ONCE: usize = 4;

#[derive(clap::Args)]
pub struct Grid {
    /// Sizes of the store
    #[arg(long, value_delimiter = ',', value_parser = clap::value_parser!(u8).range(3..=9), default_value = "3,5")]
    members: Vec<u8>,
    /// Round trips between members; all links also have jitter and lose 2% of their packets
    #[arg(long, value_delimiter = ',', value_parser = duration::parse, default_value = "0ms,50ms,150ms,250ms,400ms")]
    round_trips: Vec<Duration>,
    /// Times of a sync, on all disks
    #[arg(long, value_delimiter = ',', value_parser = duration::parse, default_value = "1ms,100ms,400ms,700ms")]
    syncs: Vec<Duration>,
    /// Also run each cell with this etcd
    #[arg(long)]
    etcd_binary: Option<PathBuf>,
    /// Directory in which the members' logs get a subdirectory
    #[arg(long, default_value = "chaos-runs")]
    out: PathBuf,
}

enum Outcome {
    FailsOver(Duration),
    NoFailover,
    NoService,
}

impl Grid {
    /// Returns the exit code: 1 if Balsa fails in a cell.
    pub fn run(&self, number: u64) -> Result<u8> {
        watch_for_interruption("stopping after the cells that run; Ctrl-C again to leave at once")?;
        let mut targets = vec![("Balsa", Target::Balsa)];
        targets.extend(self.etcd_binary.clone().map(|binary| ("etcd", Target::Etcd(binary))));
        for (_, target) in &targets {
            println!("{}", version(target)?);
        }
        let folder = report::make_folder(&self.out, "grid", number)?;
        println!(
            "Seconds from the leader's death until every other member has taken a write. Logs: {}\n",
            folder.display()
        );
        let syncs: Vec<_> = self.syncs.iter().map(|sync| format!("sync {} ms", sync.as_millis())).collect();
        println!(
            "| members | round trip | store | {} |\n|{}",
            syncs.join(" | "),
            "---|".repeat(3 + syncs.len())
        );
        let mut has_failed = false;
        for &members in &self.members {
            for &round_trip in &self.round_trips {
                let cells: Vec<_> =
                    self.syncs.iter().map(|&sync| Cell { members, round_trip, sync }).collect();
                for (name, target) in &targets {
                    let row = measure_all(&cells, target, &folder.join(name.to_lowercase()))?;
                    let works = row.iter().all(|outcome| matches!(outcome, Outcome::FailsOver(_)));
                    has_failed |= !works && matches!(target, Target::Balsa);
                    let texts: Vec<_> = row.iter().map(Outcome::text).collect();
                    println!(
                        "| {members} | {} ms | {name} | {} |",
                        round_trip.as_millis(),
                        texts.join(" | ")
                    );
                }
            }
        }
        Ok(has_failed.into())
    }
}

impl Outcome {
    fn text(&self) -> String {
        match self {
            Self::FailsOver(took) => format!("{:.1}", took.as_secs_f64()),
            Self::NoFailover => "no failover".to_owned(),
            Self::NoService => "no service".to_owned(),
        }
    }
}

fn measure_all(cells: &[Cell], target: &Target, folder: &Path) -> Result<Vec<Outcome>> {
    let mut outcomes = Vec::new();
    for cells in cells.chunks(CELLS_AT_ONCE) {
        std::thread::scope(|scope| {
            let threads: Vec<_> =
                cells.iter().map(|cell| scope.spawn(|| measure(*cell, target, folder))).collect();
            outcomes.extend(threads.into_iter().map(|thread| thread.join().expect("a cell does not panic")));
        });
        ensure!(!INTERRUPTED.load(Ordering::Relaxed), "interrupted");
    }
    outcomes.into_iter().collect()
}

fn measure(cell: Cell, target: &Target, folder: &Path) -> Result<Outcome> {
    let logs = folder.join(format!(
        "{}-{}ms-{}ms",
        cell.members,
        cell.round_trip.as_millis(),
        cell.sync.as_millis()
    ));
    std::fs::create_dir_all(&logs).with_context(|| format!("create {}", logs.display()))?;
    let mut store = SlowStore::start(cell, target, &logs)?;
    if store.serve()?.is_none() {
        return Ok(Outcome::NoService);
    }
    store.kill_leader()?;
    Ok(store.serve()?.map_or(Outcome::NoFailover, Outcome::FailsOver))
}
