//! Makes each start of a machine run the program that `balsa upgrade` selected, whichever program was started.

use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::programs::{Programs, Selection};
use super::steps;
use crate::layout::Layout;
use crate::presence::exists;
use crate::process::Process;

/// Returns only if this program is the right one.
pub fn selected_program(args: &crate::settings::Args) -> Result<()> {
    // The preflight refuses other users with a better sentence.
    if !nix::unistd::geteuid().is_root() {
        return Ok(());
    }
    let layout = Layout::under(&args.data_dir)?;
    let programs = Programs::of(&layout);
    execute(&programs, args).with_context(|| {
        format!(
            "start the selected program (delete {} to run the installed one)",
            programs.selection_file().display()
        )
    })?;
    // An operator who replaced an earlier release by hand keeps the way back, too.
    if layout.is_ours() && !exists(&layout.machine_file())? && exists(&layout.member_dir())? {
        steps::hold_level(&layout)?;
    }
    Ok(())
}

#[expect(clippy::disallowed_methods, reason = "runs before the components start")]
fn execute(programs: &Programs, args: &crate::settings::Args) -> Result<()> {
    let Selection { current: Some(current), earlier, .. } = programs.selection()? else { return Ok(()) };
    let path = programs.path(&current);
    if Process::own().runs(&path) {
        return Ok(());
    }
    eprintln!("starting the program {current:.8}, which balsa upgrade selected");
    let mut command = Command::new(&path);
    match earlier.filter(|earlier| earlier.program == current) {
        Some(earlier) => {
            ensure!(
                args.only.is_empty() && args.print_flags.is_none() && !args.no_start,
                "the earlier release lacks these flags"
            );
            // The earlier release does not report to systemd.
            crate::systemd::ready();
            command
                .args(earlier.arguments)
                .current_dir(Some(earlier.directory).filter(|dir| dir.exists()).unwrap_or("/".into()))
        }
        None => command.args(std::env::args_os().skip(1)),
    };
    Err(command.exec()).with_context(|| format!("execute {}", path.display()))
}
