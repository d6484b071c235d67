//! Compares a three-member store with etcd.
//!
//! Rounds alternate between the two, with an ordinary client and with
//! a load generator of frames.
//!
//! All six members and the clients share this machine, fsync is on, and every request goes to the leader. A row is
//! repeated in turns (ours, stock, ours, …), so that a machine whose speed drifts does not favour one; what is told is the
//! median with its ends. Beside speed stands the processor time that all three members took per operation, which does
//! not depend on what else the machine does.

mod aged;
pub mod fan_out;
mod gateway;
pub mod group;
mod growth;
pub mod huge;
pub mod keep_alive;
pub mod large;
pub mod layouts;
pub mod line;
pub mod load;
mod many_watchers;
mod ordinary;
mod profile;
pub mod socket;
pub mod wire;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use balsa_lab::usage;
use tokio::runtime::Runtime;

use self::group::{Group, Program, Setup};
use self::load::Operation;
use super::report::{Report, Row};
use super::sample::Sample;

const MEMBERS: usize = 3;

/// What to measure, and for how long.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// Run short rounds and skip the rows that need a large database; takes under three minutes
    #[arg(long)]
    pub quick: bool,
    /// Run only the rows whose name contains this text
    #[arg(long, value_name = "TEXT")]
    pub only: Option<String>,
    /// Where the report goes; it is printed in any case.
    #[arg(skip)]
    pub write_to: Option<PathBuf>,
    /// The etcd to compare with [default: the one on PATH]
    #[arg(long, value_name = "PATH")]
    pub stock: Option<PathBuf>,
    /// Use TLS for peers and clients, with self-signed certificates
    #[arg(long)]
    pub tls: bool,
    /// Profile Balsa in one extra round for each row on the small and the aged database (needs perf)
    #[arg(long)]
    pub profile: bool,
}

impl Options {
    /// Reports the row, with a profile of `round` if that is asked for.
    fn report(
        &self,
        report: &mut Report,
        row: Row,
        ours: &Group,
        round: impl FnOnce() -> Result<Sample>,
    ) -> Result<()> {
        if self.profile && row.ours.iter().all(|sample| sample.cpu_us > 0.0) {
            report.profile(profile::head(), profile::line(&row, ours, round)?);
        }
        report.row(row);
        Ok(())
    }

    fn wants(&self, name: &str) -> bool {
        self.only.as_ref().is_none_or(|part| name.contains(part.as_str()))
    }

    fn ours(&self) -> Setup {
        Setup { program: Program::Balsa, tls: self.tls }
    }

    fn stock(&self) -> Setup {
        Setup { program: Program::Stock(self.stock.clone().unwrap_or_else(|| "etcd".into())), tls: self.tls }
    }
}

#[derive(Debug, Clone, Copy)]
enum Work {
    Requests {
        operation: Operation,
        clients: usize,
    },
    FanOut {
        watchers: usize,
        streams: usize,
        events: usize,
    },
    KeepAlive {
        streams: usize,
    },
    /// The same three through tonic, which decodes every answer.
    OrdinaryRequests {
        operation: Operation,
        clients: usize,
    },
    OrdinaryFanOut {
        prev_kv: bool,
    },
    OrdinaryKeepAlive {
        streams: usize,
    },
    CompressedPuts {
        clients: usize,
    },
    Gateway {
        limit: usize,
    },
}

struct Line {
    name: &'static str,
    work: Work,
    aim: &'static str,
    p99_aim: &'static str,
}

const fn requests(name: &'static str, operation: Operation, clients: usize, aims: [&'static str; 2]) -> Line {
    Line { name, work: Work::Requests { operation, clients }, aim: aims[0], p99_aim: aims[1] }
}

const fn tonic(name: &'static str, operation: Operation, clients: usize, aim: &'static str) -> Line {
    Line { name, work: Work::OrdinaryRequests { operation, clients }, aim, p99_aim: "" }
}

const fn aimless(name: &'static str, work: Work) -> Line {
    Line { name, work, aim: "", p99_aim: "" }
}

const LINES: [Line; 27] = [
    tonic("tonic: put, 1 client", Operation::Put, 1, "≥ 1.2"),
    tonic("tonic: put, 64 clients", Operation::Put, 64, "≥ 3"),
    tonic("tonic: put, 512 clients", Operation::Put, 512, "≥ 3"),
    tonic("tonic: read, then compare and set, 64 clients", Operation::Update, 64, "≥ 3"),
    tonic("tonic: get, 64 clients", Operation::Get, 64, "≥ 2"),
    tonic("tonic: serializable get, 64 clients", Operation::SerializableGet, 64, "≥ 2"),
    tonic("tonic: list of 10,000 keys, 8 clients", Operation::List, 8, "≥ 4"),
    tonic("tonic: page of 500 of 10,000 keys, 8 clients", Operation::Page, 8, "≥ 4"),
    tonic("tonic: count of 10,000 keys, 8 clients", Operation::Count, 8, "≥ 10"),
    Line {
        name: "tonic: deliveries, 200 watchers",
        work: Work::OrdinaryFanOut { prev_kv: false },
        aim: "≥ 3",
        p99_aim: "",
    },
    aimless("tonic: deliveries with prev_kv", Work::OrdinaryFanOut { prev_kv: true }),
    Line {
        name: "tonic: lease keep-alive, 64 streams",
        work: Work::OrdinaryKeepAlive { streams: 64 },
        aim: "≥ 1",
        p99_aim: "",
    },
    aimless("encoded: put with gzip, 64 clients", Work::CompressedPuts { clients: 64 }),
    aimless("encoded: one key as JSON, 8 clients", Work::Gateway { limit: 1 }),
    aimless("encoded: page of 500 as JSON, 8 clients", Work::Gateway { limit: 500 }),
    requests("frames: put, 1 client", Operation::Put, 1, ["≥ 1", ""]),
    requests("frames: put, 64 clients", Operation::Put, 64, ["≥ 4", "≤ 0.5"]),
    requests("frames: put, 512 clients", Operation::Put, 512, ["≥ 4", "≤ 0.5"]),
    requests("frames: read, then compare and set, 64 clients", Operation::Update, 64, ["", ""]),
    requests("frames: get, 64 clients", Operation::Get, 64, ["≥ 3", ""]),
    requests("frames: serializable get, 64 clients", Operation::SerializableGet, 64, ["≥ 3", ""]),
    requests("frames: list of 10,000 keys, 8 clients", Operation::List, 8, ["≥ 4", ""]),
    requests("frames: page of 500 of 10,000 keys, 8 clients", Operation::Page, 8, ["≥ 8", ""]),
    requests("frames: count of 10,000 keys, 8 clients", Operation::Count, 8, ["≥ 20", ""]),
    Line {
        name: "frames: deliveries, 200 watchers × 500 events",
        work: Work::FanOut { watchers: 200, streams: 200, events: 500 },
        aim: "≥ 4",
        p99_aim: "≤ 0.3",
    },
    Line {
        name: "frames: deliveries, 5,000 watchers × 40 events",
        work: Work::FanOut { watchers: 5_000, streams: 100, events: 40 },
        aim: "≥ 4",
        p99_aim: "≤ 0.3",
    },
    aimless("frames: lease keep-alive, 64 streams", Work::KeepAlive { streams: 64 }),
];

struct Plan {
    rounds: usize,
    round: Duration,
}

pub fn run(options: &Options) -> Result<()> {
    let plan = if options.quick {
        Plan { rounds: 3, round: Duration::from_millis(1200) }
    } else {
        Plan { rounds: 5, round: Duration::from_secs(2) }
    };
    // On a disk, not in memory: fsync is what is measured.
    let dir = tempfile::Builder::new()
        .prefix("balsa-bench-")
        .tempdir_in("/var/tmp")
        .context("make a data directory")?;
    let runtime = Runtime::new().context("start a runtime")?;
    let wire = if options.tls { "TLS everywhere" } else { "no TLS" };
    let head = format!(
        "Machine: {}. Upstream: {}. Three members each, all members and the clients on this one machine, {wire}, fsync on,\n\
         {} B values, {} rounds of {} s in turns.",
        usage::describe(),
        options.stock().program.version()?,
        load::VALUE_BYTES,
        plan.rounds,
        plan.round.as_secs_f64(),
    );
    let mut report = Report::new("store", "etcd", head);
    report.begin();
    small_state(options, &plan, dir.path(), &runtime, &mut report)?;
    aged::run(options, &plan, dir.path(), &runtime, &mut report)?;
    if !options.quick {
        many_watchers::run(options, dir.path(), &runtime, &mut report)?;
        growth::run(options, dir.path(), &runtime, &mut report)?;
        large::run(options, dir.path(), &runtime, &mut report)?;
        huge::run(options, dir.path(), &runtime, &mut report)?;
    }
    report.end();
    match &options.write_to {
        Some(path) => report.write(path),
        None => Ok(()),
    }
}

fn small_state(
    options: &Options,
    plan: &Plan,
    dir: &Path,
    runtime: &Runtime,
    report: &mut Report,
) -> Result<()> {
    let lines: Vec<&Line> = LINES.iter().filter(|line| options.wants(line.name)).collect();
    if lines.is_empty() {
        return Ok(());
    }
    let balsa = Group::start(&options.ours(), MEMBERS, &dir.join("small"), runtime)?;
    let etcd = Group::start(&options.stock(), MEMBERS, &dir.join("small"), runtime)?;
    for group in [&balsa, &etcd] {
        runtime.block_on(load::fill(&group.leader_endpoint(runtime)?, "list/", load::LIST_KEYS))?;
    }
    let memory = |report: &mut Report, name, aim| {
        report.figure(name, aim, balsa.resident_mib(), etcd.resident_mib());
        report.figure("… of it anonymous", "", balsa.anonymous_mib(), etcd.anonymous_mib());
    };
    memory(report, "memory per member with 10,000 keys, MiB", "≤ 1");
    for line in lines {
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        for _ in 0..plan.rounds {
            ours.push(measure(&balsa, line.work, plan.round, runtime)?);
            theirs.push(measure(&etcd, line.work, plan.round, runtime)?);
        }
        let row = Row { name: line.name, aim: line.aim, p99_aim: line.p99_aim, ours, theirs };
        options.report(report, row, &balsa, || measure(&balsa, line.work, plan.round, runtime))?;
    }
    memory(report, "memory per member after the small rows, MiB", "");
    Ok(())
}

fn measure(group: &Group, work: Work, round: Duration, runtime: &Runtime) -> Result<Sample> {
    let endpoint = group.leader_endpoint(runtime)?;
    group.metered(runtime, async {
        match work {
            Work::Requests { operation, clients } => load::run(&endpoint, operation, clients, round).await,
            Work::FanOut { watchers, streams, events } => {
                fan_out::run(&endpoint, watchers, streams, events).await
            }
            Work::KeepAlive { streams } => keep_alive::run(&endpoint, streams, round).await,
            Work::OrdinaryRequests { operation, clients } => {
                ordinary::requests(&endpoint, operation, clients, round).await
            }
            Work::OrdinaryFanOut { prev_kv } => ordinary::fan_out(&endpoint, prev_kv).await,
            Work::OrdinaryKeepAlive { streams } => ordinary::keep_alive(&endpoint, streams, round).await,
            Work::CompressedPuts { clients } => ordinary::compressed_puts(&endpoint, clients, round).await,
            Work::Gateway { limit } => gateway::pages(&endpoint, limit, round).await,
        }
    })
}
