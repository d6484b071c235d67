//! Compares the API server and store with kube-apiserver and etcd, in alternating rounds.
//!
//! One member of the store each, JSON over TLS, fsync on; the servers and the clients share this machine.

mod definitions;
mod load;
mod watchers;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use balsa_lab::usage;
use tokio::runtime::Runtime;

use self::load::Operation;
use super::https_floor::Floor;
use super::report::{Report, Row};
use super::sample::Sample;
use super::servers::{Program, Side, data_dir, given_or_built};

#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// Run short rounds
    #[arg(long)]
    pub quick: bool,
    /// Run only the rows whose name contains this text
    #[arg(long, value_name = "TEXT")]
    pub only: Option<String>,
    /// The kube-apiserver to compare with [default: built with Go]
    #[arg(long, value_name = "PATH")]
    pub stock: Option<PathBuf>,
    /// The etcd for that kube-apiserver [default: built with Go]
    #[arg(long, value_name = "PATH")]
    pub etcd: Option<PathBuf>,
    /// Where the report goes; it is printed in any case.
    #[arg(skip)]
    pub write_to: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy)]
enum Work {
    Requests(Operation, usize),
    Watchers { writers: usize },
}

const LINES: [(&str, Work, [&str; 2]); 11] = [
    ("create a ConfigMap of 1 KB, 1 client", Work::Requests(Operation::Create, 1), ["", ""]),
    ("create a ConfigMap of 1 KB, 64 clients", Work::Requests(Operation::Create, 64), ["≥ 6", ""]),
    ("get, 64 clients", Work::Requests(Operation::Get, 64), ["≥ 8", ""]),
    ("merge patch, 64 clients", Work::Requests(Operation::Patch, 64), ["≥ 6", ""]),
    ("apply, 64 clients", Work::Requests(Operation::Apply, 64), ["≥ 6", ""]),
    ("patch of a pod's status, 64 clients", Work::Requests(Operation::PodStatus, 64), ["≥ 6", ""]),
    ("list of 5,000 × 1 KB, 8 clients", Work::Requests(Operation::List, 8), ["≥ 12", ""]),
    ("the same list as protobuf", Work::Requests(Operation::ProtobufList, 8), ["≥ 12", ""]),
    ("page of 500 of them, 8 clients", Work::Requests(Operation::Page, 8), ["≥ 10", ""]),
    ("deliveries, 200 watchers × 500 changes of 1 client", Work::Watchers { writers: 1 }, ["≥ 8", "≤ 0.2"]),
    (
        "deliveries, 200 watchers × 500 changes of 20 clients",
        Work::Watchers { writers: 20 },
        ["≥ 8", "≤ 0.2"],
    ),
];

pub fn run(options: &Options) -> Result<()> {
    let (rounds, round) =
        if options.quick { (2, Duration::from_secs(1)) } else { (5, Duration::from_secs(3)) };
    let dir = data_dir()?;
    let runtime = Runtime::new().context("start a runtime")?;
    let stock = Program::Stock {
        server: given_or_built(&options.stock, "kube-apiserver")?,
        etcd: given_or_built(&options.etcd, "etcd")?,
    };
    let head = format!(
        "Machine: {}. Upstream: {}. One member of the store each, JSON over TLS, fsync on, all on this machine,\n\
         {rounds} rounds of {} s in turns; a round of creates makes the same number of objects on both sides.",
        usage::describe(),
        stock.version()?,
        round.as_secs_f64(),
    );
    let mut report = Report::new("api", "kube-apiserver", head);
    report.begin();
    let ours = Side::start(Program::Balsa, &dir.path().join("balsa"), &runtime)?;
    let theirs = Side::start(stock, &dir.path().join("stock"), &runtime)?;
    for side in [&ours, &theirs] {
        runtime.block_on(load::fill(&side.access))?;
    }
    let floor = Floor::start(dir.path(), &runtime.block_on(load::answer_lengths(&ours.access))?)?;
    let wanted = |name: &str| options.only.as_ref().is_none_or(|part| name.contains(part.as_str()));
    for (name, work, aims) in LINES.into_iter().filter(|(name, ..)| wanted(name)) {
        report.floor_of_next_row(vec![measure(
            &floor.access,
            || floor.cpu_seconds(),
            work,
            round,
            &runtime,
        )?]);
        let measure = |side: &Side| measure(&side.access, || side.cpu_seconds(), work, round, &runtime);
        report.row(Row::in_turns(name, aims, rounds, [&ours, &theirs], measure)?);
    }
    let mut memory =
        |name, aim, of: fn(u32) -> f64| report.figure(name, aim, ours.memory_mib(of), theirs.memory_mib(of));
    memory("memory of server and store after this, MiB", "≤ 0.2", usage::resident_mib);
    memory("the same without mapped files (programs, etcd's database), MiB", "", usage::anonymous_mib);
    if wanted(definitions::NAME) {
        let figures = runtime.block_on(definitions::measure(&ours))?;
        report.figures(figures, runtime.block_on(definitions::measure(&theirs))?);
    }
    match &options.write_to {
        Some(path) => report.write(path),
        None => Ok(()),
    }
}

fn measure(
    access: &crate::connection::Access,
    cpu_seconds: impl Fn() -> f64,
    work: Work,
    round: Duration,
    runtime: &Runtime,
) -> Result<Sample> {
    // Handshakes are not part of any row.
    let mut before = 0.0;
    let on_start = || before = cpu_seconds();
    let mut sample = runtime.block_on(async {
        match work {
            Work::Requests(operation, clients) => {
                load::run(access, operation, clients, round, on_start).await
            }
            Work::Watchers { writers } => watchers::run(access, writers, on_start).await,
        }
    })?;
    sample.cpu_us = (cpu_seconds() - before) * 1e6 / sample.operations.max(1) as f64;
    Ok(sample)
}
