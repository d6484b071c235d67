//! The steps of an upgrade on the files of one machine. The caller holds [`Programs::lock`].
//!
//! Invariant: the store's level is held for as long as the selection names a previous program.

use std::ffi::OsStr;
use std::path::Path;
use std::process::Output;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_store::membership::level_hold;

use super::programs::{Programs, Selection};
use super::way_back;
use crate::cluster::machines::digest::Digest;
use crate::cluster::status::survey::within;
use crate::host::layout::Layout;
use crate::host::presence::exists;
use crate::host::process::Process;
use crate::host::step;

/// A program prints its help at once, unless it must first be read from a slow disk.
pub const TRIAL_TIMEOUT: Duration = Duration::from_secs(60);

/// With this variable, a final `--help` asks for a trial run. A program without trial runs checks its flags and prints help.
pub const TRIAL: &str = "BALSA_TRIAL";

pub async fn check_runs(programs: &Programs, program: &Digest) -> Result<()> {
    let run = async {
        let mut command = tokio::process::Command::new(programs.path(program));
        let output = command.arg("--version").kill_on_drop(true).output().await?;
        ensure!(
            output.status.success(),
            "{}: {:.300}",
            output.status,
            String::from_utf8_lossy(&output.stderr)
        );
        anyhow::Ok(())
    };
    within(TRIAL_TIMEOUT, run).await.with_context(|| {
        format!("the program {program:.8} does not run here: it needs this machine's architecture, and a data directory without noexec")
    })
}

/// Checks that a kept program runs on this machine, and accepts all settings that `process` would restart with.
pub async fn try_out(programs: &Programs, program: &Digest, process: &Process) -> Result<()> {
    check_runs(programs, program).await?;
    let mut command = tokio::process::Command::new(programs.path(program));
    command.args(process.arguments()?).arg("--help").current_dir(process.file("cwd"));
    command.env_clear().envs(process.environment()?).env(TRIAL, "1").kill_on_drop(true);
    let output = within(TRIAL_TIMEOUT, command.output()).await?;
    ensure!(
        output.status.success(),
        "the program {program:.8} fails with this machine's settings ({}): {:.1000}",
        output.status,
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(())
}

/// Makes the program of `process` the machine's, unless it has one. A newer package then changes nothing by itself.
pub async fn keep_first(programs: &Programs, process: &Process) -> Result<()> {
    let old = programs.selection()?;
    if old.program().is_none() {
        let first = programs.keep(&process.file("exe")).await?;
        check_runs(programs, &first).await?;
        programs.select(&Selection { first: Some(first), ..old })?;
    }
    Ok(())
}

/// Runs a short command in the working directory of `process`.
pub async fn output(program: &Path, arguments: &[impl AsRef<OsStr>], process: &Process) -> Result<Output> {
    let mut command = tokio::process::Command::new(program);
    within(
        TRIAL_TIMEOUT,
        command.args(arguments).current_dir(process.file("cwd")).kill_on_drop(true).output(),
    )
    .await
}

/// Both programs are kept. After several upgrades without a finish, the way back leads to the first program.
pub struct Switch {
    pub from: Digest,
    pub to: Digest,
}

pub fn switch(layout: &Layout, Switch { from, to }: Switch) -> Result<()> {
    let programs = Programs::of(layout);
    let old = programs.selection()?;
    hold_level(layout)?;
    step::reached("level held");
    let previous = Some(old.previous.unwrap_or(from)).filter(|previous| *previous != to);
    programs.select(&Selection {
        current: Some(to),
        first: None,
        previous,
        earlier: old.earlier,
        has_gone_back: false,
    })?;
    step::reached("selected");
    Ok(())
}

/// Selects the previous program. The level stays held, because the newer program runs until the restart.
pub async fn go_back(layout: &Layout, process: Option<&Process>) -> Result<Digest> {
    let programs = Programs::of(layout);
    let old = programs.selection()?;
    let previous = old.previous.context("this machine has no unfinished upgrade to go back from")?;
    ensure!(
        !exists(&layout.store_dir())? || level_hold::is_held(&layout.store_dir()),
        "the store was replaced or released since the upgrade, and may have newer formats: stop balsa, run balsa restore --no-start with a backup from before the upgrade, and then this command again"
    );
    ensure!(
        programs.has(&previous).await,
        "{} is damaged: copy the previous program there",
        programs.path(&previous).display()
    );
    for warning in way_back::check(layout, &programs.path(&previous)).await? {
        eprintln!("warning: {warning}");
    }
    if let Some(process) = process {
        try_out(&programs, &previous, process).await?;
    }
    programs.select(&Selection {
        current: Some(previous.clone()),
        first: None,
        previous: None,
        earlier: old.earlier,
        has_gone_back: true,
    })?;
    step::reached("previous selected");
    Ok(previous)
}

pub fn finish(layout: &Layout) -> Result<()> {
    let programs = Programs::of(layout);
    let finished = Selection { previous: None, earlier: None, has_gone_back: false, ..programs.selection()? };
    programs.select(&finished)?;
    step::reached("previous forgotten");
    level_hold::release(&layout.store_dir()).context("release the store's level")?;
    step::reached("level released");
    programs.prune(finished.program())
}

pub fn hold_level(layout: &Layout) -> Result<()> {
    if exists(&layout.store_dir())? {
        level_hold::hold(&layout.store_dir()).context("hold the store's level")?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_way_back_leads_to_the_last_finished_program() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let layout = &Layout { data_dir: folder.path().into() };
        let (programs, store) = (Programs::of(layout), layout.store_dir());
        std::fs::create_dir(&store)?;
        let _lock = programs.lock()?;
        assert!(programs.lock().is_err());
        let keep = async |text| {
            std::fs::write(folder.path().join(text), text)?;
            programs.keep(&folder.path().join(text)).await
        };
        let (a, b, c) = (&keep("a").await?, &keep("b").await?, &keep("c").await?);
        let upgrade =
            |from: &Digest, to: &Digest| switch(layout, Switch { from: from.clone(), to: to.clone() });
        let refusal = async || go_back(layout, None).await.unwrap_err().to_string();

        upgrade(a, b)?;
        upgrade(b, c)?;
        std::fs::write(programs.path(a), "rotten")?;
        assert!(refusal().await.contains("damaged"));
        keep("a").await?;
        assert_eq!(go_back(layout, None).await?, *a);
        assert!(level_hold::is_held(&store));

        upgrade(a, b)?;
        finish(layout)?;
        assert!(refusal().await.contains("no unfinished upgrade") && !level_hold::is_held(&store));
        assert_eq!([a, b, c].map(|program| programs.path(program).exists()), [false, true, false]);

        std::fs::write(programs.incoming(), "not c")?;
        assert!(programs.adopt(c, Ok(())).await.is_err());
        assert!(!programs.incoming().exists() && !programs.path(c).exists());
        Ok(())
    }
}
