//! Does the job of init when Balsa is process 1 of a container: it reaps orphans, and passes signals on.
//!
//! The subcommand runs in a child process. One process cannot do both, because waiting for any child would take the exit
//! statuses that the subcommand waits for.

use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

use anyhow::{Context, Result};
use nix::libc::SI_KERNEL;
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::signalfd::SignalFd;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

/// These start containers or a user's command, which leave orphans.
const SUBCOMMANDS: [&str; 7] = ["up", "join", "restore", "recover", "nodeagent", "sandbox", "at"];
const PASSED_ON: [Signal; 4] = [Signal::SIGHUP, Signal::SIGINT, Signal::SIGQUIT, Signal::SIGTERM];

pub fn is_needed() -> bool {
    std::process::id() == 1
        && std::env::args_os().nth(1).is_some_and(|first| SUBCOMMANDS.iter().any(|name| first == *name))
}

/// Runs the command line again in a child, and returns its exit code. No other thread may have been started.
pub fn run() -> Result<ExitCode> {
    let mut words = std::env::args_os();
    let mut command = Command::new(std::env::current_exe().context("find this binary: mount /proc")?);
    command.arg0(words.next().unwrap_or_default()).args(words);
    let child = command.spawn().context("start the subcommand below process 1")?;
    let child = Pid::from_raw(child.id().cast_signed());
    // Only now, because the child would inherit the mask.
    let awaited = SigSet::from_iter(PASSED_ON) | Signal::SIGCHLD;
    awaited.thread_block().context("block signals")?;
    let signals = SignalFd::new(&awaited).context("listen for signals")?;
    loop {
        if let Some(code) = reap(child)? {
            return Ok(code);
        }
        let Some(received) = signals.read_signal().context("wait for a signal")? else { continue };
        match Signal::try_from(received.ssi_signo.cast_signed())? {
            Signal::SIGCHLD => {}
            // A terminal sends Ctrl-C to the child too, and a second SIGINT would skip its clean stop.
            Signal::SIGINT if received.ssi_code == SI_KERNEL => {}
            signal => kill(child, signal).context("pass a signal on")?,
        }
    }
}

/// Waits for every process that has exited. Returns a shell's exit code if `child` is among them.
fn reap(child: Pid) -> Result<Option<ExitCode>> {
    loop {
        let code = match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::StillAlive) => return Ok(None),
            Ok(WaitStatus::Exited(pid, code)) if pid == child => code,
            Ok(WaitStatus::Signaled(pid, signal, _)) if pid == child => 128 + signal as i32,
            // nix cannot name a real-time signal that has killed an orphan, but has reaped it.
            Ok(_) | Err(nix::Error::EINVAL) => continue,
            Err(error) => return Err(error).context("wait for a process"),
        };
        return Ok(Some(u8::try_from(code).map_or(ExitCode::FAILURE, ExitCode::from)));
    }
}
