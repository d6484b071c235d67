//! Locks a data directory.
//! The kernel releases the locks when the process exits or executes another binary.
//!
//! A process that runs all parts holds `lock` alone. Processes with `--only` share it, and hold one file a part.

#![expect(clippy::disallowed_methods, reason = "runs before the components start, or in `in_place`")]

use std::fs::File;
use std::io::Write;
use std::path::Path;

use anyhow::{Context, Result, anyhow};
use balsa_base::blocking::in_place;
use nix::fcntl::{Flock, FlockArg};

use crate::host::layout::Layout;
use crate::host::part::Part;
use crate::host::preexisting;

/// Keeps a second process from running the same parts.
pub struct DataDirLock {
    _locks: Vec<Flock<File>>,
}

impl DataDirLock {
    /// Takes the whole directory if `only` is empty. Creates the directory.
    pub fn acquire(layout: &Layout, only: &[Part]) -> Result<Self> {
        let data_dir = layout.data_dir.display();
        std::fs::create_dir_all(&layout.data_dir).with_context(|| format!("create {data_dir}"))?;
        if !layout.is_ours() {
            // The processes of several parts may start together.
            let _first = FilesLock::acquire(layout)?;
            preexisting::record(layout)?;
        }
        let mode =
            if only.is_empty() { FlockArg::LockExclusiveNonblock } else { FlockArg::LockSharedNonblock };
        let whole = Flock::lock(open(&layout.lock_file())?, mode).map_err(|_| {
            anyhow!("another balsa up runs with --data-dir {data_dir}: stop it, or use another directory")
        })?;
        let mut locks = vec![whole];
        for part in Part::ALL.into_iter().filter(|part| only.contains(part)) {
            let lock = lock_with_pid(&layout.part_lock_file(part))?;
            locks.push(lock.with_context(|| {
                format!("another balsa up runs the part {part} with --data-dir {data_dir}: stop it")
            })?);
        }
        Ok(Self { _locks: locks })
    }
}

/// Orders the writers of `machine.json` and `pki/`. It blocks, is not reentrant, and is never held across an await.
pub struct FilesLock {
    _lock: Flock<File>,
}

impl FilesLock {
    pub fn acquire(layout: &Layout) -> Result<Self> {
        let failed = || format!("lock {}", layout.data_dir.display());
        let lock = in_place(|| {
            let folder = File::open(&layout.data_dir)?;
            Flock::lock(folder, FlockArg::LockExclusive).map_err(|(_, error)| std::io::Error::from(error))
        });
        Ok(Self { _lock: lock.with_context(failed)? })
    }
}

/// Locks the file and writes the id of this process into it. Returns `None` if another process has the lock.
pub fn lock_with_pid(path: &Path) -> Result<Option<Flock<File>>> {
    let Ok(mut lock) = Flock::lock(open(path)?, FlockArg::LockExclusiveNonblock) else { return Ok(None) };
    let noted = lock.set_len(0).and_then(|()| writeln!(lock, "{}", std::process::id()));
    noted.with_context(|| format!("write {}", path.display()))?;
    Ok(Some(lock))
}

/// Whether a `balsa up` runs on this directory.
pub fn is_held(layout: &Layout) -> bool {
    is_locked(&layout.lock_file())
}

pub fn is_locked(path: &Path) -> bool {
    in_place(|| File::open(path))
        .is_ok_and(|file| Flock::lock(file, FlockArg::LockExclusiveNonblock).is_err())
}

fn open(path: &Path) -> Result<File> {
    File::options().create(true).append(true).open(path).with_context(|| format!("open {}", path.display()))
}
