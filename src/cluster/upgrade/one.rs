//! `balsa upgrade` for this machine alone. It changes the selection, and the running process follows.

use anyhow::{Context, Result, ensure};

use super::plan::{self, Goal};
use super::steps::{self, Switch};
use super::{OWN_PROGRAM, Upgrade};
use crate::cluster::machines::StoreClient;
use crate::cluster::operation_lock::ClusterLock;
use crate::cluster::status::{local_report, survey};
use crate::host::lock::DataDirLock;
use crate::host::process::Process;

pub async fn run(upgrade: &Upgrade, process: Option<&Process>) -> Result<()> {
    let Upgrade { layout, state, programs, goal, .. } = upgrade;
    let (name, selection) = (&state.identity.name, programs.selection()?);
    if *goal == Goal::Back && selection.has_gone_back {
        if process.is_none() {
            println!("{name} has gone back already: start it");
            return Ok(());
        }
    } else if *goal == Goal::Back {
        ensure!(selection.previous.is_some(), "this machine has no unfinished upgrade to go back from");
        // A stopped member cannot cost the majority, and without a majority the lock is unavailable.
        if process.is_none() || survey::collect(layout, survey::PATIENCE).await?.lacks_majority() {
            let _files = programs.lock()?;
            let program = steps::go_back(layout, process).await?;
            let next = if process.is_some() { "it restarts now; see balsa status" } else { "start it" };
            println!("{name} goes back to {program:.8}: {next}");
            return Ok(());
        }
    }
    let process = process
        .context("balsa does not run here, so its health is unknown: start it first, or add --offline")?;
    if state.identity.role.is_privileged() {
        let store = StoreClient::new(layout, state);
        ClusterLock::hold(&store, "balsa upgrade", async |lock| change(upgrade, process, Some(lock)).await)
            .await
    } else {
        change(upgrade, process, None).await
    }
}

/// For a machine that cannot start with its program, or runs with `--only`. The cluster is not asked.
pub async fn run_offline(Upgrade { layout, state, programs, goal, .. }: &Upgrade) -> Result<()> {
    let name = &state.identity.name;
    let _stopped = DataDirLock::acquire(layout, &[]).context("--offline is for a stopped machine")?;
    let _files = programs.lock()?;
    if *goal == Goal::Finish {
        return steps::finish(layout).map(|()| println!("{name} has finished its upgrade"));
    }
    let last_version = local_report::read(layout).version;
    if !last_version.is_empty() {
        plan::THIS.check_follows(&last_version)?;
    }
    let to = programs.keep(OWN_PROGRAM.as_ref()).await?;
    steps::check_runs(programs, &to).await?;
    let from = programs.selection()?.program().unwrap_or(&to).clone();
    steps::switch(layout, Switch { from, to: to.clone() })?;
    println!("{name} will run {to:.8}: start it");
    Ok(())
}

async fn change(upgrade: &Upgrade, process: &Process, lock: Option<&ClusterLock<'_>>) -> Result<()> {
    let Upgrade { layout, state, programs, goal, .. } = upgrade;
    let name = &state.identity.name;
    let _files = programs.lock_patiently(upgrade.timeout).await?;
    let selection = programs.selection()?;
    let is_back = *goal == Goal::Back && selection.has_gone_back;
    // An interrupted command may have selected a program that the process has yet to start.
    if let Some(selected) = &selection.current
        && (is_back || (*goal != Goal::Back && !process.runs(&programs.path(selected))))
    {
        let started =
            upgrade.survey_until(upgrade.timeout, |facts| plan::check_runs(facts, name, selected)).await;
        started.with_context(|| format!("the upgrade stops at {name} (read its log)"))?;
        println!("{name} runs {selected:.8} and has caught up");
    }
    if is_back {
        return Ok(());
    }
    let clearance = async || {
        let facts = upgrade.require(|facts| plan::check_turn(facts, *goal, name)).await?;
        if let Some(lock) = lock {
            lock.confirm().await?;
        }
        anyhow::Ok(facts)
    };
    let facts = clearance().await?;
    let program = match goal {
        Goal::Forward => {
            plan::THIS.check_fits(&facts)?;
            let (from, to) =
                (programs.keep(&process.file("exe")).await?, programs.keep(OWN_PROGRAM.as_ref()).await?);
            if from == to {
                println!(
                    "{name} runs this program already; to upgrade, run the command with the new program"
                );
                return Ok(());
            }
            crate::host::step::reached("programs kept");
            steps::try_out(programs, &to, process).await?;
            // The copies may have taken a while.
            clearance().await?;
            steps::switch(layout, Switch { from, to: to.clone() })?;
            to
        }
        Goal::Back => steps::go_back(layout, Some(process)).await?,
        Goal::Finish => return steps::finish(layout).map(|()| println!("{name} has finished its upgrade")),
    };
    println!("{}", plan::announcement(&facts, name));
    upgrade.await_restart(name, &plan::machine(&facts, name)?.upgrade, &program).await
}
