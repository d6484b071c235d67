//! Fills a file system with a file that has no name, so the kernel frees it when this process ends.

use std::fs::File;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, fallocate};

use crate::job::{Evidence, Held, Job};

/// A network file system may be shared with other tenants, even where it is mounted whole.
const LOCAL: [&str; 4] = ["tmpfs", "ext4", "xfs", "btrfs"];
const LARGEST_STEP_BYTES: i64 = 256 << 20;
const SMALLEST_STEP_BYTES: i64 = 1024;

pub struct Fill {
    file: File,
    bytes: i64,
    was_full: bool,
}

pub fn inject(job: &Job, path: &Path) -> Result<Fill> {
    let path = path.canonicalize().context("find the volume")?;
    let mounts = procfs::process::Process::myself()?.mountinfo()?;
    let mount = mounts.into_iter().rfind(|mount| mount.mount_point == path);
    ensure!(
        mount.is_some_and(|mount| mount.root == "/" && LOCAL.contains(&mount.fs_type.as_str())),
        "the volume shares its file system, so others would be struck too: use a volume on its own disk, or in memory"
    );
    job.processes[0].join()?;
    Ok(Fill {
        file: tempfile::tempfile_in(path).context("create a file in the volume")?,
        bytes: 0,
        was_full: false,
    })
}

impl Held for Fill {
    /// It also takes the space that the application frees.
    fn hold(&mut self, time: Duration) -> Result<()> {
        let mut step = LARGEST_STEP_BYTES;
        while step >= SMALLEST_STEP_BYTES {
            match fallocate(&self.file, FallocateFlags::empty(), self.bytes, step) {
                Err(Errno::ENOSPC | Errno::EDQUOT) => step /= 4,
                outcome => return outcome.map(|()| self.bytes += step).context("fill the volume"),
            }
        }
        self.was_full = true;
        std::thread::sleep(time);
        Ok(())
    }

    fn evidence(&self) -> Result<Evidence> {
        Ok(Evidence::new(
            if self.was_full { self.bytes.cast_unsigned() } else { 0 },
            "bytes filled the volume",
        ))
    }
}
