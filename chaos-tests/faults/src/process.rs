//! Identifies a process by its start time, so that a reused pid gets no signal.

use anyhow::{Context, Result};
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use procfs::process::Stat;

use crate::job::Process;

impl Process {
    pub fn find(pid: i32) -> Result<Self> {
        Ok(Self { pid, started: stat(pid).context("the process has ended")?.starttime, cgroups: Vec::new() })
    }

    pub fn is_alive(&self) -> bool {
        self.state().is_some_and(|state| state != 'Z')
    }

    pub fn kill(&self) -> Result<()> {
        self.signal(Signal::SIGKILL)
    }

    pub(crate) fn state(&self) -> Option<char> {
        stat(self.pid).filter(|stat| stat.starttime == self.started).map(|stat| stat.state)
    }

    /// It is no error if the process has ended.
    pub(crate) fn signal(&self, signal: Signal) -> Result<()> {
        match self.is_alive().then(|| kill(Pid::from_raw(self.pid), signal)) {
            None | Some(Ok(()) | Err(Errno::ESRCH)) => Ok(()),
            Some(error) => error.with_context(|| format!("send {signal} to {}", self.pid)),
        }
    }
}

fn stat(pid: i32) -> Option<Stat> {
    procfs::process::Process::new(pid).ok()?.stat().ok()
}
