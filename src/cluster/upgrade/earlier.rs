//! Upgrades from, and back to, a release without `balsa upgrade`. Such a release runs on one machine only.
//!
//! It neither restarts itself nor reads the selection. So this program takes the place of its file, stops its process, and
//! starts a successor with the same command line. It has no `machine.json`, so its health is asked through its kubeconfig.

#![expect(clippy::disallowed_methods, reason = "a command: no server shares its threads")]

use std::fs::File;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use balsa_client::{Client, ClientConfig};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::plan::{self, Goal};
use super::programs::{self, Earlier, Selection};
use super::steps::{self, Switch};
use super::{GRACE, OWN_PROGRAM, Upgrade};
use crate::cluster::machines::digest::Digest;
use crate::cluster::status::local_report;
use crate::cluster::status::survey::{self, PATIENCE, within};
use crate::host::lock;
use crate::host::process::Process;
use crate::host::retry::retry;

pub async fn is_run_by(process: &Process) -> Result<bool> {
    // The status of a usage error.
    Ok(steps::output(&process.file("exe"), &["upgrade", "--help"], process).await?.status.code() == Some(2))
}

pub async fn leave(upgrade: &Upgrade, process: &Process) -> Result<()> {
    let Upgrade { layout, state, programs, .. } = upgrade;
    let name = &state.identity.name;
    ensure!(
        upgrade.goal == Goal::Forward,
        "{name} runs the earlier release, so it has no upgrade to finish or to go back from"
    );
    let _files = programs.lock()?;
    let version =
        String::from_utf8(steps::output(&process.file("exe"), &["--version"], process).await?.stdout)?;
    plan::THIS.check_follows(version.split_whitespace().nth(1).unwrap_or_default())?;
    retry(GRACE.min(upgrade.timeout), async || check_node(upgrade).await)
        .await
        .context("nothing was changed")?;

    let (from, to) = (programs.keep(&process.file("exe")).await?, programs.keep(OWN_PROGRAM.as_ref()).await?);
    steps::try_out(programs, &to, process).await?;
    let earlier = Earlier {
        program: from.clone(),
        arguments: process.arguments()?,
        directory: process.file("cwd").read_link()?,
    };
    programs.select(&Selection {
        current: Some(from.clone()),
        earlier: Some(earlier),
        ..Selection::default()
    })?;
    if !process.runs(&programs.path(&from)) {
        replace_file(process).await?;
    }
    steps::switch(layout, Switch { from, to: to.clone() })?;

    let before = local_report::read(layout).upgrade;
    if process.environment()?.contains(&("SYSTEMD_EXEC_PID".to_owned(), process.pid.to_string())) {
        println!(
            "{name} is prepared, but systemd owns its process: restart the unit, which needs KillMode=process"
        );
        return Ok(());
    }
    restart(upgrade, process, &to).await?;
    upgrade.await_restart(name, &before, &to).await
}

pub async fn go_back(upgrade: &Upgrade, process: Option<&Process>) -> Result<()> {
    let Upgrade { layout, state, programs, .. } = upgrade;
    let name = &state.identity.name;
    let has_company =
        survey::collect(layout, PATIENCE).await.is_ok_and(|facts| plan::started(&facts).count() > 1);
    ensure!(
        state.is_sole() && !state.is_open && !has_company,
        "the previous program knows only one machine, and this cluster was opened for more: stay with balsa upgrade --all --finish"
    );
    let _files = programs.lock()?;
    let program = steps::go_back(layout, None).await?;
    let Some(process) = process else {
        println!("{name} goes back to {program:.8}: start it");
        return Ok(());
    };
    let is_back = async || {
        ensure!(process.runs(&programs.path(&program)), "its process does not run the previous program");
        check_node(upgrade).await
    };
    retry(upgrade.timeout, is_back)
        .await
        .with_context(|| format!("{name} has not come back (read its log)"))?;
    println!("{name} runs {program:.8}, the earlier release");
    Ok(())
}

async fn check_node(Upgrade { layout, state, .. }: &Upgrade) -> Result<()> {
    let api = Client::new(ClientConfig::from_kubeconfig(&layout.kubeconfig(), "balsa")?)?;
    let node = within(PATIENCE, api.get("", &state.identity.name)).await?;
    ensure!(survey::node_facts(&node).is_ready, "the node is not ready: see kubectl describe node");
    Ok(())
}

/// Leaves a file alone that the operator or a package has replaced already.
async fn replace_file(process: &Process) -> Result<()> {
    let path = process.file("exe").read_link()?;
    if process.runs(&path) {
        let copy = path.with_added_extension(std::process::id().to_string());
        let replace = async {
            std::fs::copy(OWN_PROGRAM, &copy)?;
            programs::install(&copy, &path).await
        };
        replace.await.with_context(|| {
            format!("put this program in place of {}, which a reboot starts", path.display())
        })?;
        println!("{} is now this program; the previous one is kept", path.display());
    }
    Ok(())
}

async fn restart(upgrade: &Upgrade, process: &Process, program: &Digest) -> Result<()> {
    // A terminal or a pipe may end with the old process.
    let log = process.file("fd/2").read_link().ok().filter(|path| path.is_file());
    let log = log.unwrap_or_else(|| upgrade.programs.log_file());
    let output = File::options()
        .create(true)
        .append(true)
        .open(&log)
        .with_context(|| format!("open {}", log.display()))?;
    let mut successor = Command::new(upgrade.programs.path(program));
    successor.args(process.arguments()?).env_clear().envs(process.environment()?);
    successor
        .current_dir(process.file("cwd").read_link().ok().filter(|dir| dir.exists()).unwrap_or("/".into()));
    successor.process_group(0).stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output);

    kill(Pid::from_raw(process.pid), Signal::SIGTERM).context("stop the earlier release")?;
    let has_ended = async || {
        ensure!(
            !process.file("exe").exists(),
            "process {} does not end: stop it, and start balsa up",
            process.pid
        );
        Ok(())
    };
    retry(upgrade.timeout, has_ended).await?;
    // A supervisor may have started the successor already.
    if !lock::is_held(&upgrade.layout) {
        let pid = successor.spawn().context("start the new program")?.id();
        println!("balsa up goes on in the background as process {pid}, and logs to {}", log.display());
    }
    Ok(())
}
