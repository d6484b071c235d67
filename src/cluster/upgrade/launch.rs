//! Makes every subcommand that acts on a machine run that machine's program, whichever program was called.
//!
//! Only `balsa upgrade` and `balsa support-bundle` run as called: they must work when the selected program does not.

#![expect(clippy::disallowed_methods, reason = "runs before the components start")]

use std::ffi::OsString;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::programs::Programs;
use super::{OWN_PROGRAM, steps};
use crate::cluster::machines::State;
use crate::cluster::machines::restore_stage::Stage;
use crate::host::layout::Layout;
use crate::host::presence::exists;
use crate::host::process::Process;

/// Returns only if this program is the right one. The line is not parsed yet, so it may have flags of another version.
pub fn hand_over(data_dir: PathBuf, line: &[OsString]) -> Result<()> {
    // A trial run ends in --help, and is meant for the program that was called.
    let runs_as_called = line.get(1).is_some_and(|verb| verb == "upgrade" || verb == "support-bundle")
        || line.last().is_some_and(|word| word == "--help");
    let layout = Layout { data_dir };
    if runs_as_called {
        return Ok(());
    }
    if line.get(1).is_some_and(|verb| verb == "check") && lacks_check(&layout) {
        eprintln!(
            "this machine's binary has no balsa check, so the result is for this one, which balsa upgrade would select"
        );
        return Ok(());
    }
    execute(&layout, None)
}

/// Whether the machine's program is a release without `balsa check`.
fn lacks_check(layout: &Layout) -> bool {
    let Ok(Some(selected)) = command(&Programs::of(layout), None) else { return false };
    Command::new(selected.get_program())
        .args(["check", "--help"])
        .output()
        .is_ok_and(|output| !output.status.success())
}

/// Does what is left for a start, once its flags are known. Returns only if this program is the right one.
pub fn selected_program(args: &crate::cluster::settings::Args) -> Result<()> {
    // The preflight refuses other users with a better message.
    if !nix::unistd::geteuid().is_root() {
        return Ok(());
    }
    let layout = Layout::under(&args.data_dir)?;
    execute(&layout, Some(args))?;
    // The way back stays open after an earlier release was replaced by hand, and after a restore during an upgrade.
    let is_replaced = layout.is_ours() && !exists(&layout.machine_file())? && exists(&layout.member_dir())?;
    let is_restored = Programs::of(&layout).selection()?.previous.is_some()
        && State::find(&layout)?.is_some_and(|state| matches!(state.restore, Some(Stage::Written { .. })));
    if is_replaced || is_restored {
        steps::hold_level(&layout)?;
    }
    Ok(())
}

fn execute(layout: &Layout, start: Option<&crate::cluster::settings::Args>) -> Result<()> {
    let programs = Programs::of(layout);
    let executed = command(&programs, start).and_then(|command| {
        let Some(mut command) = command else { return Ok(()) };
        // Usually it is a copy of this program. The length tells that well enough for a notice.
        let length = |path: &Path| path.metadata().map(|found| found.len()).ok();
        if length(command.get_program().as_ref()) != length(Path::new(OWN_PROGRAM))
            && let Some(current) = programs.selection()?.program()
        {
            eprintln!("using this machine's binary {current:.8}; only balsa upgrade changes it");
        }
        Err(command.exec()).with_context(|| format!("execute {}", command.get_program().display()))
    });
    executed.with_context(|| {
        format!(
            "start the selected program (delete {} to run the installed one)",
            programs.selection_file().display()
        )
    })
}

fn command(programs: &Programs, start: Option<&crate::cluster::settings::Args>) -> Result<Option<Command>> {
    // Other users cannot read the machine's files. And root executes nothing that another user has put there.
    let is_foreign = |path: &Path| path.metadata().is_ok_and(|found| found.uid() != 0);
    if !nix::unistd::geteuid().is_root() {
        return Ok(None);
    }
    let selection = programs.selection()?;
    let Some(current) = selection.program().cloned() else { return Ok(None) };
    let path = programs.path(&current);
    if Process::own().runs(&path) {
        return Ok(None);
    }
    ensure!(
        !path.ancestors().take(3).any(is_foreign),
        "{} and its folders must belong to root",
        path.display()
    );
    let mut command = Command::new(&path);
    match (selection.earlier.filter(|earlier| earlier.program == current), start) {
        // The earlier release has none of the other subcommands.
        (Some(_), None) => return Ok(None),
        (Some(earlier), Some(args)) => {
            ensure!(
                args.only.is_empty() && args.print_flags.is_none() && !args.no_start,
                "the earlier release lacks these flags"
            );
            // The earlier release does not report to systemd.
            crate::host::systemd::ready();
            command
                .args(earlier.arguments)
                .current_dir(Some(earlier.directory).filter(|dir| dir.exists()).unwrap_or("/".into()))
        }
        (None, _) => command.args(std::env::args_os().skip(1)),
    };
    Ok(Some(command))
}
