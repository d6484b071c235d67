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
use crate::layout::Layout;
use crate::machine::digest::Digest;
use crate::presence::exists;
use crate::process::Process;
use crate::status::survey::within;

/// A program prints its help at once, unless it must first be read from a slow disk.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(60);

/// Checks that a kept program runs on this machine, and accepts the flags of `process`.
pub async fn try_out(programs: &Programs, program: &Digest, process: &Process) -> Result<()> {
    let arguments = [process.arguments()?, vec!["--help".into()]].concat();
    let output = output(&programs.path(program), &arguments, process).await.with_context(|| {
        format!("the program {program:.8} does not run here: it needs this machine's architecture, and a data directory without noexec")
    })?;
    let complaint = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "the program {program:.8} fails with this machine's flags ({}): {:.300}",
        output.status,
        complaint.lines().next().unwrap_or_default()
    );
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
    let previous = Some(old.previous.unwrap_or(from)).filter(|previous| *previous != to);
    programs.select(&Selection { current: Some(to), previous, earlier: old.earlier })
}

/// Selects the previous program. The level stays held, because the newer program runs until the restart.
pub async fn go_back(layout: &Layout, process: Option<&Process>) -> Result<Digest> {
    let programs = Programs::of(layout);
    let old = programs.selection()?;
    let previous = old.previous.context("this machine has no unfinished upgrade to go back from")?;
    ensure!(
        !exists(&layout.store_dir())? || level_hold::is_held(&layout.store_dir()),
        "the store was replaced or released since the upgrade, and may have newer formats: go back with a backup from before it"
    );
    ensure!(
        programs.has(&previous).await,
        "{} is damaged: copy the previous program there",
        programs.path(&previous).display()
    );
    if let Some(process) = process {
        try_out(&programs, &previous, process).await?;
    }
    programs.select(&Selection { current: Some(previous.clone()), previous: None, earlier: old.earlier })?;
    Ok(previous)
}

pub fn finish(layout: &Layout) -> Result<()> {
    let programs = Programs::of(layout);
    let current = programs.selection()?.current;
    programs.select(&Selection { current: current.clone(), ..Selection::default() })?;
    level_hold::release(&layout.store_dir()).context("release the store's level")?;
    programs.prune(current.as_ref())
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
