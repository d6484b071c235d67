//! Runs the node agent of a control plane as a child process, so that no pod can stall or kill the store and the API server.
//!
//! The child is `balsa nodeagent` with the flags that `--print-flags` shows, and [`Supervision`]. It reports over a datagram socket
//! that is its standard input. The kernel kills it when this process dies.
//! `optional` starts it again after any end.
//! Decision and figures: `docs/adr/0043-the-node-agent-is-a-process.md`.

mod child;

use std::os::fd::OwnedFd;
use std::os::unix::net::UnixDatagram;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

pub use self::child::Supervision;
use super::flags;
use crate::cluster::settings::Settings;
use crate::host::layout::Layout;
use crate::host::lock;
use crate::host::part::Part;
use crate::host::retry::retry;

/// The child's reports. Any other is the error with which it ends.
const STARTED: &str = "started";
const READY: &str = "ready";
/// A longer error message is cut off.
const REPORT_BYTES: usize = 16 * 1024;

/// A killed process needs time to give back its memory before its ports close.
const PREDECESSOR_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs the agent once. An error is the one that the child reported, or else says how it ended.
pub async fn run(settings: &Settings, ready: oneshot::Sender<()>, stop: CancellationToken) -> Result<()> {
    let status = run_child(settings, ready, &stop).await?;
    ensure!(stop.is_cancelled(), "{status}");
    Ok(())
}

/// After a `kill -9` of `balsa up`, its node agent holds its ports for a moment longer.
pub async fn wait_for_predecessor(layout: &Layout) {
    let pid_file = layout.nodeagent_pid_file();
    let is_gone = async || {
        ensure!(!lock::is_locked(&pid_file), "the process in {} still runs", pid_file.display());
        Ok(())
    };
    if let Err(error) = retry(PREDECESSOR_TIMEOUT, is_gone).await {
        tracing::warn!("the previous node agent does not stop: {error}");
    }
}

async fn run_child(
    settings: &Settings,
    ready: oneshot::Sender<()>,
    stop: &CancellationToken,
) -> Result<ExitStatus> {
    let mut ready = Some(ready);
    let (ours, theirs) = UnixDatagram::pair().context("make a socket for the node agent's reports")?;
    ours.set_nonblocking(true)?;
    let reports = tokio::net::UnixDatagram::from_std(ours)?;
    let mut process = Process::spawn(command(settings, theirs)).await?;
    let (mut buffer, mut is_stopping) = (vec![0; REPORT_BYTES], false);
    let mut failure = None;
    let mut note = |report: &[u8]| match &*String::from_utf8_lossy(report) {
        STARTED => {}
        // The receiver is gone only during shutdown.
        READY => drop(ready.take().map(|ready| ready.send(()))),
        error => failure = Some(anyhow!("{error}")),
    };
    let status = loop {
        tokio::select! {
            status = &mut process.ended => break status.context("wait for the node agent")??,
            Ok(length) = reports.recv(&mut buffer) => note(&buffer[..length]),
            () = stop.cancelled(), if !is_stopping => {
                is_stopping = true;
                process.signal(Signal::TERM);
            }
        }
    };
    // The runtime may not have noticed the last report yet.
    let reports = reports.into_std()?;
    while let Ok(length) = reports.recv(&mut buffer) {
        note(&buffer[..length]);
    }
    failure.map_or(Ok(status), Err)
}

fn command(settings: &Settings, reports: UnixDatagram) -> Command {
    // A package may have replaced the file, and a restart of the agent must not be an upgrade.
    let mut command = Command::new("/proc/self/exe");
    command.arg0(std::env::args_os().next().unwrap_or_default()).arg("nodeagent");
    command.args(flags::words(settings, Part::NodeAgent)).args(Supervision::words(settings));
    // In a group of its own, so that Ctrl-C reaches only this process, which stops the parts in order.
    command.stdin(OwnedFd::from(reports)).env_remove("NOTIFY_SOCKET").process_group(0);
    command
}

/// Kills the child when it is dropped.
struct Process {
    pidfd: OwnedFd,
    ended: oneshot::Receiver<std::io::Result<ExitStatus>>,
}

impl Process {
    /// The kernel kills the child when the *thread* that started it ends, so that thread does nothing but wait for it.
    async fn spawn(mut command: Command) -> Result<Self> {
        let (started, has_started) = oneshot::channel();
        let (end, ended) = oneshot::channel();
        let wait = move || match command.spawn() {
            Ok(mut child) => {
                let pidfd = pidfd_open(Pid::from_child(&child), PidfdFlags::empty());
                let is_unwatched = pidfd.is_err();
                if started.send(pidfd.map_err(Into::into)).is_err() || is_unwatched {
                    drop(child.kill());
                }
                drop(end.send(child.wait()));
            }
            Err(error) => drop(started.send(Err(error))),
        };
        std::thread::Builder::new().name("nodeagent-wait".into()).spawn(wait).context("start a thread")?;
        Ok(Self { pidfd: has_started.await?.context("start the node agent's process")?, ended })
    }

    fn signal(&self, signal: Signal) {
        // It fails only if the child has ended.
        let _ = pidfd_send_signal(&self.pidfd, signal);
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
    }
}
