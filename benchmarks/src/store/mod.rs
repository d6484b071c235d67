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
pub mod floor;
mod gateway;
pub mod group;
mod growth;
pub mod huge;
pub mod keep_alive;
pub mod large;
pub mod layouts;
pub mod line;
pub mod load;
mod long_history;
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

use self::floor::Quorum;
use self::group::{Group, Program, Setup};
use self::load::Operation;
use super::report::{Figures, Report, Row};
use super::sample::Sample;
use super::servers::data_dir;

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
    /// The etcd to compare with, or another build of `balsa` [default: the etcd on PATH]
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
    fn plan(&self) -> Plan {
        let (rounds, millis) = if self.quick { (3, 1200) } else { (5, 2000) };
        Plan { rounds, round: Duration::from_millis(millis) }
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

/// The first three use the generator of frames. The `Ordinary` ones go through tonic, which decodes every answer. An operation
/// comes with its number of clients.
#[derive(Debug, Clone, Copy)]
enum Work {
    Requests(Operation, usize),
    FanOut { watchers: usize, streams: usize, events: usize },
    KeepAlive { streams: usize },
    Ordinary(Operation, usize),
    OrdinaryFanOut { prev_kv: bool },
    OrdinaryKeepAlive { streams: usize },
    CompressedPuts { clients: usize },
    Gateway { limit: usize },
}

/// Each row ends with its aims for the ratio of CPU time and for the 99th percentile.
const LINES: [(&str, Work, [&str; 2]); 27] = [
    ("tonic: put, 1 client", Work::Ordinary(Operation::Put, 1), ["≥ 2", ""]),
    ("tonic: put, 64 clients", Work::Ordinary(Operation::Put, 64), ["≥ 3", ""]),
    ("tonic: put, 512 clients", Work::Ordinary(Operation::Put, 512), ["≥ 3", ""]),
    ("tonic: read, then compare and set, 64 clients", Work::Ordinary(Operation::Update, 64), ["≥ 3", ""]),
    ("tonic: get, 64 clients", Work::Ordinary(Operation::Get, 64), ["≥ 3", ""]),
    ("tonic: serializable get, 64 clients", Work::Ordinary(Operation::SerializableGet, 64), ["≥ 2", ""]),
    ("tonic: list of 10,000 keys, 8 clients", Work::Ordinary(Operation::List, 8), ["≥ 8", ""]),
    ("tonic: page of 500 of 10,000 keys, 8 clients", Work::Ordinary(Operation::Page, 8), ["≥ 4", ""]),
    ("tonic: count of 10,000 keys, 8 clients", Work::Ordinary(Operation::Count, 8), ["≥ 10", ""]),
    ("tonic: deliveries, 200 watchers", Work::OrdinaryFanOut { prev_kv: false }, ["≥ 3", ""]),
    ("tonic: deliveries with prev_kv", Work::OrdinaryFanOut { prev_kv: true }, ["", ""]),
    ("tonic: lease keep-alive, 64 streams", Work::OrdinaryKeepAlive { streams: 64 }, ["≥ 1", ""]),
    ("encoded: put with gzip, 64 clients", Work::CompressedPuts { clients: 64 }, ["", ""]),
    ("encoded: one key as JSON, 8 clients", Work::Gateway { limit: 1 }, ["", ""]),
    ("encoded: page of 500 as JSON, 8 clients", Work::Gateway { limit: 500 }, ["", ""]),
    ("frames: put, 1 client", Work::Requests(Operation::Put, 1), ["≥ 1", ""]),
    ("frames: put, 64 clients", Work::Requests(Operation::Put, 64), ["≥ 4", "≤ 0.5"]),
    ("frames: put, 512 clients", Work::Requests(Operation::Put, 512), ["≥ 4", "≤ 0.5"]),
    ("frames: read, then compare and set, 64 clients", Work::Requests(Operation::Update, 64), ["", ""]),
    ("frames: get, 64 clients", Work::Requests(Operation::Get, 64), ["≥ 3", ""]),
    ("frames: serializable get, 64 clients", Work::Requests(Operation::SerializableGet, 64), ["≥ 3", ""]),
    ("frames: list of 10,000 keys, 8 clients", Work::Requests(Operation::List, 8), ["≥ 4", ""]),
    ("frames: page of 500 of 10,000 keys, 8 clients", Work::Requests(Operation::Page, 8), ["≥ 8", ""]),
    ("frames: count of 10,000 keys, 8 clients", Work::Requests(Operation::Count, 8), ["≥ 20", ""]),
    (
        "frames: deliveries, 200 watchers × 500 events",
        Work::FanOut { watchers: 200, streams: 200, events: 500 },
        ["≥ 4", "≤ 0.3"],
    ),
    (
        "frames: deliveries, 5,000 watchers × 40 events",
        Work::FanOut { watchers: 5_000, streams: 100, events: 40 },
        ["≥ 4", "≤ 0.3"],
    ),
    ("frames: lease keep-alive, 64 streams", Work::KeepAlive { streams: 64 }, ["", ""]),
];

struct Plan {
    rounds: usize,
    round: Duration,
}

/// One run of the benchmark.
struct Bench<'a> {
    options: &'a Options,
    dir: &'a Path,
    runtime: &'a Runtime,
    report: &'a mut Report,
}

pub fn run(options: &Options) -> Result<()> {
    let (plan, dir) = (options.plan(), data_dir()?);
    let runtime = Runtime::new().context("start a runtime")?;
    let wire = if options.tls { "TLS everywhere" } else { "no TLS" };
    let head = format!(
        "Machine: {}. Upstream: {}. Three members each, all members and the clients on this one machine, {wire}, fsync and history on,\n\
         {} B values, {} rounds of {} s in turns.",
        usage::describe(),
        options.stock().program.version()?,
        load::VALUE_BYTES,
        plan.rounds,
        plan.round.as_secs_f64(),
    );
    let mut report = Report::new("store", "etcd", head);
    report.begin();
    let bench = &mut Bench { options, dir: dir.path(), runtime: &runtime, report: &mut report };
    small_state(bench)?;
    aged::run(bench)?;
    long_history::run(bench)?;
    if !options.quick {
        many_watchers::run(bench)?;
        growth::run(bench)?;
        large::run(options, dir.path(), &runtime, &mut report)?;
        huge::run(options, dir.path(), &runtime, &mut report)?;
    }
    report.end();
    match &options.write_to {
        Some(path) => report.write(path),
        None => Ok(()),
    }
}

impl Bench<'_> {
    /// Starts Balsa's cluster and etcd's, and puts `keys` keys below `prefix` in each.
    fn start_both(&self, folder: &str, prefix: &'static str, keys: u64) -> Result<[Group; 2]> {
        let start = |setup| Group::start(&setup, MEMBERS, &self.dir.join(folder), self.runtime);
        let groups = [start(self.options.ours())?, start(self.options.stock())?];
        for group in &groups {
            self.runtime.block_on(load::fill(&group.leader_endpoint(self.runtime)?, prefix, keys))?;
        }
        Ok(groups)
    }

    /// Measures and reports a row. With `--profile`, Balsa runs one more round under perf.
    fn row(
        &mut self,
        name: &'static str,
        aims: [&'static str; 2],
        groups: [&Group; 2],
        measure: impl Fn(&Group, Duration) -> Result<Sample>,
    ) -> Result<()> {
        let Plan { rounds, round } = self.options.plan();
        let row = Row::in_turns(name, aims, rounds, groups, |group| measure(group, round))?;
        if self.options.profile && row.ours.iter().all(|sample| sample.cpu_us > 0.0) {
            let line = profile::line(&row, groups[0], || measure(groups[0], round))?;
            self.report.profile(profile::head(), line);
        }
        self.report.row(row);
        Ok(())
    }

    /// Reports the figures of one new member of each store, unless `--only` excludes `name`.
    fn compare(&mut self, name: &str, measure: impl Fn(&mut Group) -> Result<Figures>) -> Result<()> {
        let of = |setup| {
            let dir = tempfile::tempdir_in(self.dir)?;
            let mut group = Group::start(&setup, 1, dir.path(), self.runtime)?;
            measure(&mut group)
        };
        if self.options.wants(name) {
            self.report.figures(of(self.options.ours())?, of(self.options.stock())?);
        }
        Ok(())
    }
}

fn small_state(bench: &mut Bench) -> Result<()> {
    let lines: Vec<_> = LINES.into_iter().filter(|(name, ..)| bench.options.wants(name)).collect();
    if lines.is_empty() {
        return Ok(());
    }
    let [balsa, etcd] = &bench.start_both("small", "list/", load::LIST_KEYS)?;
    let memory = |report: &mut Report, name, aim| {
        report.figure(name, aim, balsa.resident_mib(), etcd.resident_mib());
        report.figure("… of it anonymous", "", balsa.anonymous_mib(), etcd.anonymous_mib());
    };
    memory(bench.report, "memory per member with 10,000 keys, MiB", "≤ 1");
    for group in [balsa, etcd] {
        // Gets find their keys, whichever rows run.
        bench.runtime.block_on(load::fill(&group.leader_endpoint(bench.runtime)?, "bench/", load::KEYS))?;
    }
    let lacks_gzip = bench.options.stock().program.version()?.contains(" 3.4.");
    for (name, work, aims) in lines {
        if lacks_gzip && matches!(work, Work::CompressedPuts { .. }) {
            eprintln!("skipped \"{name}\": etcd 3.4 has no gzip; give a newer one with --stock");
            continue;
        }
        bench.report.floor_of_next_row(floor_of(bench, balsa, work)?);
        bench.row(name, aims, [balsa, etcd], |group, round| measure(group, work, round, bench.runtime))?;
    }
    memory(bench.report, "memory per member after the small rows, MiB", "");
    Ok(())
}

fn measure(group: &Group, work: Work, round: Duration, runtime: &Runtime) -> Result<Sample> {
    group.metered(runtime, one_round(&group.leader_endpoint(runtime)?, work, round))
}

/// Runs the row's rounds against a server that repeats one of Balsa's answers. Rows of several steps have no floor.
fn floor_of(bench: &Bench, balsa: &Group, work: Work) -> Result<Vec<Sample>> {
    let (operation, quorum) = match work {
        Work::Ordinary(Operation::Update, _) => return Ok(Vec::new()),
        Work::Ordinary(operation @ Operation::Put, _) => (operation, Quorum::Sync),
        Work::Ordinary(operation @ Operation::SerializableGet, _) => (operation, Quorum::None),
        Work::Ordinary(operation, _) => (operation, Quorum::RoundTrip),
        // The answer to a put has only a header, so it decodes as any other.
        Work::OrdinaryKeepAlive { .. } => (Operation::Put, Quorum::RoundTrip),
        _ => return Ok(Vec::new()),
    };
    let (runtime, Plan { rounds, round }) = (bench.runtime, bench.options.plan());
    let answer = runtime.block_on(ordinary::first_answer(&balsa.leader_endpoint(runtime)?, operation))?;
    let (server, endpoint) = floor::start(bench.dir, &answer, quorum, bench.options.tls)?;
    (0..rounds)
        .map(|_| {
            group::metered(
                || usage::cpu_seconds(server.pid()),
                runtime,
                one_round(&endpoint, work, round / 2),
            )
        })
        .collect()
}

async fn one_round(endpoint: &str, work: Work, round: Duration) -> Result<Sample> {
    match work {
        Work::Requests(operation, clients) => load::run(endpoint, operation, clients, round).await,
        Work::FanOut { watchers, streams, events } => fan_out::run(endpoint, watchers, streams, events).await,
        Work::KeepAlive { streams } => keep_alive::run(endpoint, streams, round).await,
        Work::Ordinary(operation, clients) => ordinary::requests(endpoint, operation, clients, round).await,
        Work::OrdinaryFanOut { prev_kv } => ordinary::fan_out(endpoint, prev_kv).await,
        Work::OrdinaryKeepAlive { streams } => ordinary::keep_alive(endpoint, streams, round).await,
        Work::CompressedPuts { clients } => ordinary::compressed_puts(endpoint, clients, round).await,
        Work::Gateway { limit } => gateway::pages(endpoint, limit, round).await,
    }
}
