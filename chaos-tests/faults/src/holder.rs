//! The process that holds one fault, and the recovery after it.
//!
//! It prints a line of JSON whenever the [`Evidence`] has changed. The end of its standard input, or SIGTERM, ends the fault.

use std::io::{ErrorKind, Read, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use nix::sys::signal::{SigSet, Signal};

use crate::job::{Action, Evidence, Held, Job};
use crate::{fill, namespace, network, pause, pressure, suspend};

/// The runtime can remove a container's cgroup only after the holder has noticed the container's end.
const STEP: Duration = Duration::from_millis(25);

/// Called with one of these and a job's file, the running program must call [`run`] or [`guard`].
pub const SUBCOMMAND: &str = "hold-fault";
pub const GUARD_SUBCOMMAND: &str = "guard-fault";

pub fn own_program(subcommand: &str, path: &Path) -> Command {
    let mut command = Command::new("/proc/self/exe");
    command.arg0("balsa").arg(subcommand).arg(path).process_group(0).stdin(Stdio::piped());
    command
}

/// Undoes the job when the holder has ended, in place of a parent that the job has stopped.
pub fn guard(file: &Path) -> Result<()> {
    nix::sys::prctl::set_name(c"balsa-guard")?;
    std::io::copy(&mut std::io::stdin(), &mut std::io::sink()).ok();
    recover(file)
}

/// Holds the job of this file. It must be called before the process has other threads, and the process must end after it.
pub fn run(file: &Path) -> Result<()> {
    let job = read(file)?.context("the job is gone")?;
    let signals = SigSet::from_iter([Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP]);
    signals.thread_block()?;
    nix::sys::prctl::set_name(c"balsa-fault")?;
    let signal = std::thread::spawn(move || signals.wait());
    let input = std::thread::spawn(|| std::io::stdin().read(&mut [0]));
    let is_over = || {
        signal.is_finished()
            || input.is_finished()
            || job.processes.first().is_some_and(|first| !first.is_alive())
    };
    let guard = (job.action == Action::Suspend {})
        .then(|| own_program(GUARD_SUBCOMMAND, file).stdout(Stdio::null()).spawn())
        .transpose()?;
    let held = namespace::of_job(&job, || hold(&job, is_over));
    let undone = undo(&job, file);
    guard.map(|mut guard| guard.wait()).transpose()?;
    undone.and(held)?.context("the pod is gone")?;
    ensure!(!signal.is_finished(), "a signal ended the fault early");
    Ok(())
}

/// Undoes the job of this file, if there is one. The file stays if that fails.
pub fn recover(file: &Path) -> Result<()> {
    read(file)?.map_or(Ok(()), |job| undo(&job, file))
}

pub(crate) fn hold(job: &Job, is_over: impl Fn() -> bool) -> Result<()> {
    let mut fault: Box<dyn Held> = match &job.action {
        Action::Pause {} => Box::new(pause::inject(job)),
        Action::Suspend {} => Box::new(suspend::inject(job)),
        Action::Network { traffic, effect } => Box::new(network::inject(job, traffic, effect)?),
        Action::Cpu { workers, load } => Box::new(pressure::cpu(job, *workers, *load)?),
        Action::Memory { bytes } => Box::new(pressure::memory(job, *bytes)?),
        Action::Fill { path } => Box::new(fill::inject(job, path)?),
    };
    // A parent that is stopped reads nothing, and a full pipe must not keep the fault up.
    nix::fcntl::fcntl(std::io::stdout(), nix::fcntl::F_SETFL(nix::fcntl::OFlag::O_NONBLOCK))?;
    let (began, mut told) = (Instant::now(), Evidence::default());
    while began.elapsed() < job.length && !is_over() {
        fault.hold(STEP)?;
        tell(&mut told, fault.evidence()?)?;
    }
    fault.release()?;
    tell(&mut told, fault.evidence()?)
}

fn tell(told: &mut Evidence, evidence: Evidence) -> Result<()> {
    if *told != evidence
        && std::io::stdout().write_all((serde_json::to_string(&evidence)? + "\n").as_bytes()).is_ok()
    {
        *told = evidence;
    }
    Ok(())
}

/// The file need not exist.
pub fn undo(job: &Job, file: &Path) -> Result<()> {
    match &job.action {
        Action::Pause {} => pause::undo(job)?,
        Action::Suspend {} => suspend::undo(job)?,
        Action::Network { traffic, effect } => {
            namespace::of_job(job, || network::undo(job, traffic, effect))?;
        }
        Action::Cpu { .. } | Action::Memory { .. } | Action::Fill { .. } => {}
    }
    match std::fs::remove_file(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.context("remove the job's file"),
    }
}

pub(crate) fn read(file: &Path) -> Result<Option<Job>> {
    match std::fs::read(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        bytes => serde_json::from_slice(&bytes?).with_context(|| format!("read {}", file.display())),
    }
}
