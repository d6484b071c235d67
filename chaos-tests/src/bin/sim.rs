//! `./dev chaos sim`: plays runs of the simulator, one seed after the other, and says in its exit code what came of it.
//!
//! 0: every property held in every run. 1: one was violated (with `--sabotage`, too: then this is what is wanted). 2: a
//! run itself failed.

use std::io::{IsTerminal, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use balsa_chaos_tests::sim::bug::Bug;
use balsa_chaos_tests::sim::controllers;
use balsa_chaos_tests::sim::folder::Session;
use balsa_chaos_tests::sim::run::{Experiment, Faults, Options};
use clap::{Parser, Subcommand};

/// As in `balsa`: a run makes and drops many small things.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Between two lines of progress where there is no terminal to write over the last one.
const LINE_EVERY: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(50);
const SECONDS_PER_MINUTE: f64 = 60.0;

#[derive(Parser, Clone)]
#[command(
    name = "chaos sim",
    bin_name = "chaos sim",
    about = "Run the store on a simulated clock, network and disk, reproducibly from a seed"
)]
struct Arguments {
    #[command(subcommand)]
    mode: Option<Mode>,
    /// The first seed; without --seeds or --minutes, run only this one [default: from the clock]
    #[arg(long, global = true)]
    seed: Option<u64>,
    /// Number of consecutive seeds to run
    #[arg(long, global = true)]
    seeds: Option<u64>,
    /// Run seeds for this many minutes [default: 1, unless --seed or --seeds is given]
    #[arg(long, global = true, conflicts_with = "seeds")]
    minutes: Option<f64>,
    /// Number of store members [default: depends on the seed]
    #[arg(long, value_parser = clap::builder::PossibleValuesParser::new(["3", "5"]))]
    members: Option<String>,
    /// Inject only these faults of the seed's schedule: comma-separated numbers, or `none`
    #[arg(long, global = true, requires = "seed")]
    faults: Option<String>,
    /// Minimize a failing run by removing the faults that it does not need
    #[arg(long, global = true)]
    shrink: bool,
    /// Plant a bug to prove that the checks find it
    #[arg(long, value_enum)]
    sabotage: Option<Bug>,
    /// Print every event of the run
    #[arg(long, global = true, requires = "seed")]
    trace: bool,
    /// Number of parallel runs [default: the number of CPUs]
    #[arg(long, global = true)]
    jobs: Option<usize>,
    /// Directory in which the results get a subdirectory
    #[arg(long, global = true, default_value = "chaos-runs")]
    out: PathBuf,
}

#[derive(Subcommand, Clone, Copy)]
enum Mode {
    /// Simulate the controllers instead of the store, with stale caches, two leaders, crashes and lost responses
    Controllers {
        /// Plant a bug to prove that the checks find it
        #[arg(long, value_enum)]
        sabotage: Option<controllers::sabotage::Sabotage>,
    },
}

/// What the threads share.
#[derive(Default)]
struct Progress {
    next: AtomicU64,
    played: AtomicU64,
    operations: AtomicU64,
    stop: AtomicBool,
    /// The first seed that violated a property.
    failure: Mutex<Option<u64>>,
    error: Mutex<Option<anyhow::Error>>,
}

fn main() -> ExitCode {
    match play(&Arguments::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(error) => {
            eprintln!("chaos sim: {error:#}");
            ExitCode::from(2)
        }
    }
}

/// True if nothing was violated.
fn play(arguments: &Arguments) -> Result<bool> {
    if arguments.mode.is_some() && (arguments.members.is_some() || arguments.sabotage.is_some()) {
        bail!(
            "--members, and --sabotage before the subcommand, apply only to the store: remove them, or remove `controllers`"
        );
    }
    let first = match arguments.seed {
        Some(seed) => seed,
        None => std::time::UNIX_EPOCH.elapsed().context("read the clock")?.as_secs() * 1_000,
    };
    let one = arguments.seed.is_some() && arguments.minutes.is_none();
    let seeds = arguments.seeds.unwrap_or(if one { 1 } else { u64::MAX });
    let minutes = arguments.minutes.unwrap_or(if arguments.seeds.is_some() || one { f64::MAX } else { 1.0 });
    let progress = Progress::default();
    let jobs = arguments.jobs.unwrap_or_else(|| std::thread::available_parallelism().map_or(1, |n| n.get()));
    let began = Instant::now();
    std::thread::scope(|scope| {
        for _ in 0..jobs.min(usize::try_from(seeds).unwrap_or(usize::MAX)) {
            scope.spawn(|| work(arguments, first, seeds, &progress));
        }
        let is_over =
            || progress.stop.load(Ordering::Relaxed) || progress.played.load(Ordering::Relaxed) >= seeds;
        let mut told = began;
        while !is_over() {
            std::thread::park_timeout(LOOK_EVERY);
            let is_terminal = std::io::stderr().is_terminal();
            if is_terminal || told.elapsed() >= LINE_EVERY {
                told = Instant::now();
                tell(&progress, began, !is_terminal);
            }
            if began.elapsed().as_secs_f64() > minutes * SECONDS_PER_MINUTE {
                progress.stop.store(true, Ordering::Relaxed);
            }
        }
    });
    tell(&progress, began, true);
    let session = session(&progress, first, began);
    if let Some(error) = progress.error.into_inner().expect("no thread panics with it") {
        return Err(error);
    }
    let failure = progress.failure.into_inner().expect("no thread panics with it");
    let well = failure.is_none();
    if well {
        println!("every property held");
    }
    let seed = failure.unwrap_or(first);
    let folder = match arguments.mode {
        None => {
            let mut shown = experiment(arguments, seed)?;
            if !well {
                shown = explain(arguments, shown, &session.commit)?;
            }
            shown.write(&arguments.out, &session)?
        }
        Some(mode) => {
            let mut shown = options_of_controllers(arguments, mode, seed)?;
            if !well {
                shown = if arguments.shrink { controllers::run::shrink(&shown)? } else { shown };
                println!(
                    "{}",
                    controllers::report::failure(&shown, &controllers::run::run(&shown)?, &session.commit)
                );
            }
            controllers::report::write(&arguments.out, &shown, &session)?
        }
    };
    println!("folder {}", folder.display());
    Ok(well)
}

fn session(progress: &Progress, first_seed: u64, began: Instant) -> Session {
    let (seeds, seconds) = (progress.played.load(Ordering::Relaxed), began.elapsed().as_secs_f64());
    let operations = progress.operations.load(Ordering::Relaxed);
    let seeds_per_second = seeds as f64 / seconds.max(f64::EPSILON);
    Session { commit: commit(), first_seed, seeds, operations, seconds, seeds_per_second }
}

/// Takes one seed after the other until one fails.
fn work(arguments: &Arguments, first: u64, seeds: u64, progress: &Progress) {
    while !progress.stop.load(Ordering::Relaxed) {
        let number = progress.next.fetch_add(1, Ordering::Relaxed);
        if number >= seeds {
            return;
        }
        let seed = first.wrapping_add(number);
        match play_seed(arguments, seed, progress) {
            Ok(true) => {}
            Ok(false) => {
                progress.failure.lock().expect("no thread panics with it").get_or_insert(seed);
                progress.stop.store(true, Ordering::Relaxed);
            }
            Err(error) => {
                progress.error.lock().expect("no thread panics with it").get_or_insert(error);
                progress.stop.store(true, Ordering::Relaxed);
            }
        }
        progress.played.fetch_add(1, Ordering::Relaxed);
    }
}

/// True if nothing was violated.
fn play_seed(arguments: &Arguments, seed: u64, progress: &Progress) -> Result<bool> {
    let (well, operations, trace) = match arguments.mode {
        None => {
            let outcome = experiment(arguments, seed)?.run()?;
            (outcome.findings.is_empty(), outcome.history.operations.len(), outcome.trace)
        }
        Some(mode) => {
            let outcome = controllers::run::run(&options_of_controllers(arguments, mode, seed)?)?;
            (outcome.violated().is_empty(), outcome.history.writes.len(), outcome.trace)
        }
    };
    progress.operations.fetch_add(operations as u64, Ordering::Relaxed);
    print!("{trace}");
    Ok(well)
}

fn kept_faults(arguments: &Arguments) -> Result<Option<Vec<usize>>> {
    let Some(list) = arguments.faults.as_deref() else { return Ok(None) };
    if arguments.seeds.is_some_and(|seeds| seeds > 1) {
        bail!("--faults speaks of one seed: leave --seeds out");
    }
    let numbers = list.split(',').filter(|_| list != "none").map(str::parse);
    Ok(Some(numbers.collect::<Result<_, _>>().context("--faults")?))
}

fn options_of_controllers(arguments: &Arguments, mode: Mode, seed: u64) -> Result<controllers::run::Options> {
    let Mode::Controllers { sabotage } = mode;
    Ok(controllers::run::Options {
        seed,
        sabotage,
        faults: kept_faults(arguments)?,
        keep_trace: arguments.trace,
    })
}

fn experiment(arguments: &Arguments, seed: u64) -> Result<Experiment> {
    let members = match &arguments.members {
        Some(members) => members.parse().context("--members")?,
        None => 3 + 2 * usize::from(seed % 4 == 3),
    };
    let faults = kept_faults(arguments)?.map_or(Faults::All, Faults::Only);
    let options =
        Options { seed, members, sabotage: None, faults, keep_trace: arguments.trace, make: paused };
    Ok(Experiment::new(&options).with_bug(arguments.sabotage))
}

/// Returns the run to leave behind.
fn explain(arguments: &Arguments, mut experiment: Experiment, commit: &str) -> Result<Experiment> {
    let mut outcome = experiment.run()?;
    if arguments.shrink {
        let property = outcome.findings[0].property;
        eprintln!("seed {} violates {property}; leaving faults out", experiment.options.seed);
        let (keep, shrunk) = experiment.shrink(property)?;
        experiment.options.faults = Faults::Only(keep);
        outcome = shrunk;
    }
    println!("{}", experiment.failure(&outcome, commit));
    Ok(experiment)
}

/// A line that the next one writes over, unless it is to stay.
fn tell(progress: &Progress, began: Instant, stays: bool) {
    let (seconds, played) = (began.elapsed().as_secs_f64(), progress.played.load(Ordering::Relaxed));
    let operations = progress.operations.load(Ordering::Relaxed);
    let rate = played as f64 / seconds.max(f64::EPSILON);
    let mut out = std::io::stderr().lock();
    // A terminal that is gone does not need the line.
    let _ = write!(out, "\r{seconds:>7.1} s  {played} seeds  {operations} operations  {rate:.1} seeds/s ");
    let _ = if stays { writeln!(out) } else { out.flush() };
}

fn commit() -> String {
    // `balsa chaos sim` sets it, since the current directory may be another project's checkout.
    if let Ok(version) = std::env::var("BALSA_VERSION") {
        return version;
    }
    let git = std::process::Command::new("git").args(["rev-parse", "--short", "HEAD"]).output();
    let text = git.ok().filter(|git| git.status.success()).map(|git| git.stdout);
    text.map_or("unknown".to_owned(), |text| String::from_utf8_lossy(&text).trim().to_owned())
}

fn paused() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a runtime without I/O needs nothing of the machine")
}
