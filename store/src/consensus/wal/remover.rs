//! Takes purged segments out of the chain. A file system takes milliseconds to free one, so a thread does it beside the log's writes.
//!
//! Invariant: segments go oldest first, and none goes after a failure. Neither a crash nor an error leaves a gap in the chain.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;

use super::disk::Disk;
use super::reuse::{Purged, keep_or_remove};
use super::segment::file_name;
use crate::host::Pace;
use crate::limits::LOG_PURGES_WAITING;

/// Dropping it waits for the removals that it has accepted.
#[derive(Debug)]
pub struct Remover {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    /// Only where [`Disk::wants_spares`] says that such work is slow.
    worker: Option<Worker>,
}

#[derive(Debug)]
struct Worker {
    purges: SyncSender<Vec<Purged>>,
    thread: JoinHandle<()>,
}

impl Remover {
    pub fn start(disk: Arc<dyn Disk>, dir: &Path) -> io::Result<Remover> {
        let worker = disk.wants_spares().then(|| Worker::start(disk.clone(), dir.to_owned())).transpose()?;
        Ok(Remover { disk, dir: dir.to_owned(), worker })
    }

    /// `segments` ascend, also from call to call. A failure of the thread fails a later call.
    pub fn remove(&self, segments: Vec<Purged>) -> io::Result<()> {
        if segments.is_empty() {
            return Ok(());
        }
        match &self.worker {
            Some(worker) => worker
                .purges
                .send(segments)
                .map_err(|_| io::Error::other("an earlier segment of the raft log could not be removed")),
            None => remove(&*self.disk, &self.dir, &segments),
        }
    }
}

impl Drop for Remover {
    fn drop(&mut self) {
        if let Some(Worker { purges, thread }) = self.worker.take() {
            drop(purges);
            // A panic has been reported by its hook.
            drop(thread.join());
        }
    }
}

impl Worker {
    fn start(disk: Arc<dyn Disk>, dir: PathBuf) -> io::Result<Worker> {
        let (purges, inbox) = sync_channel::<Vec<Purged>>(LOG_PURGES_WAITING);
        let work = move || {
            for segment in inbox.iter().flatten() {
                let pace = Pace::begin();
                if let Err(error) = remove(&*disk, &dir, &[segment]) {
                    let path = dir.join(file_name(segment.number));
                    tracing::error!(path = %path.display(), %error, "a segment of the raft log cannot be removed");
                    return;
                }
                // The log's syncs get the disk between two removals.
                pace.rest();
            }
        };
        Ok(Worker { purges, thread: std::thread::Builder::new().name("raft-log-purge".into()).spawn(work)? })
    }
}

fn remove(disk: &dyn Disk, dir: &Path, segments: &[Purged]) -> io::Result<()> {
    segments.iter().try_for_each(|segment| keep_or_remove(disk, dir, *segment))?;
    disk.sync_dir(dir)
}

#[cfg(test)]
mod tests {
    use super::super::HostDisk;
    use super::*;

    #[test]
    fn a_failed_removal_leaves_no_gap_and_is_reported() -> io::Result<()> {
        let dir = tempfile::tempdir()?;
        let paths = [1, 2, 3, 4].map(|number| dir.path().join(file_name(number)));
        std::fs::create_dir(&paths[1])?;
        [0, 2, 3].into_iter().try_for_each(|at| std::fs::write(&paths[at], ""))?;
        let remover = Remover::start(Arc::new(HostDisk), dir.path())?;
        let purged = |number| Purged { number, is_read: false };
        remover.remove([1, 2, 3].map(purged).into())?;
        // The call that finds the queue full waits for the thread.
        assert!((0..=LOG_PURGES_WAITING).any(|_| remover.remove(vec![purged(4)]).is_err()));
        drop(remover);
        assert_eq!(paths.map(|path| path.exists()), [false, true, true, true]);
        Ok(())
    }
}
