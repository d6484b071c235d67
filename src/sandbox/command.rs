//! Runs the user's command. Signals are passed on to it, so that it can clean up while the API still answers.

use std::ffi::{OsStr, OsString};
use std::io::ErrorKind;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, Result};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::process::Command;
use tokio::signal::unix::{self, SignalKind};

/// A shell's exit codes.
const NOT_EXECUTABLE: u8 = 126;
const NOT_FOUND: u8 = 127;

pub struct Signals {
    interrupt: unix::Signal,
    terminate: unix::Signal,
}

impl Signals {
    pub fn listen() -> Result<Self> {
        let listen = |kind| unix::signal(kind).context("listen for signals");
        Ok(Self { interrupt: listen(SignalKind::interrupt())?, terminate: listen(SignalKind::terminate())? })
    }

    pub async fn next(&mut self) -> Signal {
        tokio::select! {
            _ = self.interrupt.recv() => Signal::SIGINT,
            _ = self.terminate.recv() => Signal::SIGTERM,
        }
    }
}

pub async fn run(
    program: &OsStr,
    arguments: &[OsString],
    kubeconfig: &Path,
    signals: &mut Signals,
) -> Result<ExitCode> {
    let mut command = Command::new(program);
    command.args(arguments).env("KUBECONFIG", kubeconfig).kill_on_drop(true);
    // kubectl would otherwise leave a cache for each port in the home directory.
    command.env("KUBECACHEDIR", kubeconfig.with_file_name("kubectl-cache"));
    // In a CI pod, many clients would prefer the cluster that runs the pod.
    for name in ["KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT", "KUBERNETES_MASTER"] {
        command.env_remove(name);
    }
    let mut child = match command.spawn() {
        Ok(child) => child,
        Err(error) => {
            eprintln!("balsa: run {}: {error}", program.display());
            return Ok(if error.kind() == ErrorKind::NotFound { NOT_FOUND } else { NOT_EXECUTABLE }.into());
        }
    };
    let status = loop {
        tokio::select! {
            status = child.wait() => break status.context("wait for the command")?,
            signal = signals.next() => if let Some(pid) = child.id().filter(|_| !is_from_terminal(signal)) {
                kill(Pid::from_raw(pid.cast_signed()), signal).context("pass the signal on")?;
            },
        }
    };
    Ok(status.signal().map_or_else(|| exit_code(status.code().unwrap_or(1)), killed_by))
}

pub fn killed_by(signal: i32) -> ExitCode {
    exit_code(128 + signal)
}

fn exit_code(code: i32) -> ExitCode {
    u8::try_from(code).map_or(ExitCode::FAILURE, ExitCode::from)
}

/// Ctrl-C reaches the command by itself. At a second SIGINT, test runners skip their clean-up.
fn is_from_terminal(signal: Signal) -> bool {
    let is_foreground = |terminal| rustix::termios::tcgetpgrp(terminal) == Ok(rustix::process::getpgrp());
    signal == Signal::SIGINT && std::fs::File::open("/dev/tty").is_ok_and(is_foreground)
}
