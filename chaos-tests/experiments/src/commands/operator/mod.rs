//! `balsa chaos operator`: makes one change many times, each time with a fault at another write of the operator.
//!
//! Two undisturbed trials come first. They give the end state that all others must reach, and show which fields vary anyway.

mod end_state;
mod pods;
mod scratch;
mod trial;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use balsa_base::flags::duration;
use balsa_base::poll::Poll;
use balsa_chaos_engine::history::History;
use balsa_chaos_engine::properties::Check;
use balsa_chaos_engine::report::{Heading, Verdict, make_folder, series};
use balsa_history::ClusterFlags;

use super::files::{self, Reports, say};
use crate::limits::TICK;
use end_state::Reference;
use trial::{Disturbance, Trials};

/// For pods to start, leases to expire and namespaces to go away.
const LONGEST_WAIT: Duration = Duration::from_mins(6);
const DIFFERENCES_SHOWN: usize = 10;

#[derive(clap::Args)]
#[command(
    mut_arg("impersonate", |arg| arg.help("The operator's user, such as system:serviceaccount:NAMESPACE:NAME")),
    mut_arg("namespace", |arg| arg.help("Namespace that each trial creates and deletes; it must not exist. Default: a random name"))
)]
pub struct Args {
    /// The change: objects to create or to merge. Repeat it for several steps
    #[arg(long, required = true, value_name = "FILE")]
    apply: Vec<PathBuf>,
    /// Objects to create first, without faults
    #[arg(long, value_name = "FILE")]
    setup: Vec<PathBuf>,
    /// The faults to try at each write
    #[arg(long, value_delimiter = ',', ignore_case = true, default_value = "lost-answer,stale-cache,kill")]
    faults: Vec<Disturbance>,
    /// The operator is done when nothing has changed for this long
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "5s")]
    quiet_for: Duration,
    /// Time for the operator to reach the end state
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "1m")]
    timeout: Duration,
    /// A resource or a field that may differ, such as configmaps or status.attempts
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    ignore: Vec<String>,
    /// Try only this write, counted from 1
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    write: Option<u32>,
    #[command(flatten)]
    reports: Reports,
    #[command(flatten)]
    cluster: ClusterFlags,
}

type Checks = BTreeMap<&'static str, Check>;

pub async fn run(mut args: Args) -> Result<u8> {
    let user =
        args.cluster.take_user().context("name the operator: --as system:serviceaccount:NAMESPACE:NAME")?;
    ensure!(
        (Duration::from_secs(2)..args.timeout).contains(&args.quiet_for),
        "--quiet-for must be at least 2s, and less than --timeout"
    );
    ensure!(args.timeout <= Duration::from_hours(1), "--timeout can be 1h at most");
    let (mut trials, mut checks) = (Trials::prepare(&args, &user).await?, Checks::new());
    let (folder, mut signalled) = (make_folder(&args.reports.out, "operator", 0)?, files::signals()?);
    let outcome = tokio::select! {
        outcome = explore(&args, &mut trials, &mut checks) => outcome,
        () = signalled() => Err(anyhow!("the run was stopped")),
    };
    let cleaned = tokio::select! {
        cleaned = trials.clean() => cleaned,
        () = signalled() => Err(anyhow!("its namespace or its experiment may remain")),
    };
    for error in [outcome, cleaned].into_iter().filter_map(Result::err) {
        checks.entry("completes").or_insert(Check::looked_at(1)).undecided.push(format!("{error:#}"));
    }
    let mut verdict = Verdict::of(&History::default(), checks);
    verdict.operations.ok = trials.writes;
    say(&verdict.text());
    let heading = Heading {
        scenario: "operator",
        about: "The end state must not depend on a fault at any of its writes.",
        seed: 0,
        target: &user,
    };
    series::write(
        &folder,
        &heading,
        &History::default(),
        &series::Probes { origin_ms: 0, named: Vec::new() },
        &verdict,
    )?;
    say(&format!("report: {}", folder.join("report.html").display()));
    Ok(verdict.exit_code())
}

async fn explore(args: &Args, trials: &mut Trials<'_>, checks: &mut Checks) -> Result<()> {
    let (first, second) = (trials.play(None).await?, trials.play(None).await?);
    say(&format!("undisturbed: {} and {} writes", first.writes, second.writes));
    let reference = Reference::learn(first.state, &second.state, &args.ignore)?;
    checks.insert("undisturbed", Check { notes: reference.notes(), ..Check::looked_at(2) });
    // The server also counts requests that change nothing, which an operator may repeat forever.
    let most = 10 + 10 * first.writes.max(second.writes) as u32;
    for &fault in &args.faults {
        let check = checks.entry(fault.name()).or_default();
        check.undecided.push("not all writes were tried".to_owned());
        for nth in args.write.map_or(1..=most, |only| only..=only) {
            let trial = trials.play(Some((fault, nth, &reference))).await?;
            let differences = reference.differences(&trial.state);
            let shown = differences[..differences.len().min(DIFFERENCES_SHOWN)].join("\n  ");
            if !trial.was_struck {
                ensure!(
                    differences.is_empty(),
                    "the end state also differs without a fault: raise --quiet-for, or use --ignore\n  {shown}"
                );
                ensure!(
                    check.looked_at > 0 && trial.writes < nth as usize,
                    "write {nth} of {} was not struck; each API server counts for itself, so the operator must keep to one",
                    trial.writes
                );
            } else {
                check.looked_at += 1;
                say(&format!(
                    "{} at write {nth}: the end state {}",
                    fault.name(),
                    if differences.is_empty() { "is the same" } else { "differs" }
                ));
            }
            if !differences.is_empty() {
                let (history, again) =
                    (trial.history.join("\n  "), format!("--faults {} --write {nth}", fault.name()));
                check.violated(format!("at write {nth}, the end state differs:\n  {shown}\nhistory:\n  {history}\nrepeat it with {again}"), Vec::new());
            }
            if !trial.was_struck || !differences.is_empty() || args.write.is_some() {
                check.undecided.clear();
                break;
            }
        }
    }
    Ok(())
}

/// `what` completes "wait until".
async fn until(what: &str, mut holds: impl AsyncFnMut() -> Result<bool>) -> Result<()> {
    let ended = async || match holds().await {
        Ok(false) => Err(()),
        outcome => Ok(outcome.map(drop)),
    };
    let outcome = Poll { interval: TICK, timeout: LONGEST_WAIT }.until_or_cancel(ended).await;
    outcome.ok().with_context(|| format!("wait until {what}: not within {LONGEST_WAIT:?}"))?
}
