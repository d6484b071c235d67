//! Runs the test binaries that cargo has built, several at a time, so that tests that wait overlap with tests that compute.
//!
//! In: cargo's JSON messages and `tests/plan.toml`. Out: a line for each job, the output of failed tests, and the totals.
//! A test counts as passed only if its binary said so.

mod binary;
mod job;
mod plan;
mod report;
mod schedule;
mod transcript;

use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use clap::Parser;

use plan::{Plan, Selection};

#[derive(Parser)]
struct Args {
    /// The output of `cargo test --no-run --message-format json`
    #[arg(long, value_name = "FILE")]
    messages: PathBuf,
    /// Which tests are long, and how many run at a time
    #[arg(long, value_name = "FILE")]
    plan: PathBuf,
    /// Directory for the output of each job
    #[arg(long, value_name = "DIR")]
    logs: PathBuf,
    /// The messages cover the workspace, so each pattern of the plan must match a test
    #[arg(long)]
    whole_workspace: bool,
    #[command(flatten)]
    selection: Selection,
}

fn main() -> Result<ExitCode> {
    let args = Args::parse();
    let started = Instant::now();
    let plan = Plan::read(&args.plan)?;
    let messages = fs::read_to_string(&args.messages).context("read cargo's messages")?;
    let binaries = binary::list_all(&messages)?;
    if args.whole_workspace {
        plan.check_patterns(&binaries)?;
    }
    let work = plan.divide(&binaries, &args.selection);
    ensure!(!work.jobs.is_empty() || work.long_tests == 0, "only long tests match: add --all");
    ensure!(!work.jobs.is_empty(), "no test matches");

    fs::create_dir_all(&args.logs).context("create the directory for logs")?;
    let cores = std::thread::available_parallelism().context("count the cores")?.get();
    let results = schedule::run(work.jobs, cores, &args.logs)?;
    fs::write(args.logs.join("times.txt"), report::times(&results)).context("write the tests' times")?;
    print!("{}", report::summary(&results, work.long_tests, started.elapsed()));
    Ok(if results.iter().any(job::TestResult::is_failure) { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}
