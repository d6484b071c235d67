//! Compares the start of a control plane for tests with that of upstream's etcd and kube-apiserver.

use anyhow::{Context, Result};
use balsa_lab::usage;
use tokio::runtime::Runtime;

use crate::report::Report;
use crate::servers::{Program, Side, given_or_built};
use crate::spread::Spread;

const ROUNDS: usize = 7;

pub fn run() -> Result<()> {
    let runtime = Runtime::new().context("start a runtime")?;
    let upstream = Program::Stock {
        server: given_or_built(&None, "kube-apiserver")?,
        etcd: given_or_built(&None, "etcd")?,
    };
    println!(
        "Machine: {}. Upstream: {}. Data in memory, {ROUNDS} rounds in turns.",
        usage::describe(),
        upstream.version()?
    );
    let rounds =
        (0..ROUNDS).map(|_| Ok((measure(Program::Balsa, &runtime)?, measure(upstream.clone(), &runtime)?)));
    let (ours, theirs): (Vec<_>, Vec<_>) = rounds.collect::<Result<_>>()?;
    println!("\n| lower is better | Balsa | upstream | ratio | aim |\n|---|---|---|---|---|");
    let mut report = Report::new("sandbox", "upstream", String::new());
    let rows = [
        ("time until both are ready, ms", "≤ 0.08"),
        ("memory then (PSS), MiB", "≤ 0.2"),
        ("of which anonymous, MiB", ""),
    ];
    for (index, (name, aim)) in rows.into_iter().enumerate() {
        let spread = |rounds: &[[f64; 3]]| rounds.iter().map(|figures| figures[index]).collect::<Spread>();
        report.figure(name, aim, spread(&ours), spread(&theirs));
    }
    Ok(())
}

fn measure(program: Program, runtime: &Runtime) -> Result<[f64; 3]> {
    let dir = tempfile::tempdir_in("/dev/shm").context("make a data directory")?;
    let side = Side::start(program, dir.path(), runtime)?;
    let (all, anonymous) = usage::together_mib(&side.pids());
    Ok([side.start_time.as_secs_f64() * 1e3, all, anonymous])
}
