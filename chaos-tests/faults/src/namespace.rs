//! Runs work in another network namespace.

use std::fs::File;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use anyhow::{Context, Result, anyhow, ensure};
use nix::errno::Errno;
use nix::sched::{CloneFlags, setns};

use crate::job::Job;

/// Returns `None` if the namespace is gone. Sockets and child processes of `work` belong to the namespace.
pub fn within<T: Send>(path: &Path, work: impl FnOnce() -> Result<T> + Send) -> Result<Option<T>> {
    let file = match File::open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        opened => opened.context("open the network namespace")?,
    };
    let own =
        std::fs::metadata("/proc/thread-self/ns/net").context("find the machine's network namespace")?;
    ensure!(file.metadata()?.ino() != own.ino(), "the pod uses the host's network");
    let enter = || match setns(&file, CloneFlags::CLONE_NEWNET) {
        // The file remains, but no namespace is mounted on it.
        Err(Errno::EINVAL) => Ok(None),
        entered => entered.context("enter the network namespace").and_then(|()| work()).map(Some),
    };
    std::thread::scope(|scope| scope.spawn(enter).join()).map_err(|_| anyhow!("a thread panicked"))?
}

pub(crate) fn of_job<T: Send>(job: &Job, work: impl FnOnce() -> Result<T> + Send) -> Result<Option<T>> {
    match &job.network_namespace {
        Some(path) => within(path, work),
        None => work().map(Some),
    }
}
