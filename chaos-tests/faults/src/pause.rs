//! Freezes the cgroups of containers. Unlike SIGSTOP, the processes cannot notice or undo it.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};

use crate::job::{Evidence, Held, Job};

pub struct Pause<'a> {
    job: &'a Job,
    frozen: usize,
}

pub fn inject(job: &Job) -> Pause<'_> {
    Pause { job, frozen: 0 }
}

impl Held for Pause<'_> {
    /// It freezes again each time, since the end of an overlapping pause thaws.
    fn hold(&mut self, time: Duration) -> Result<()> {
        let mut frozen = 0;
        for process in &self.job.processes {
            let folder = process.cgroup("freezer")?;
            set_frozen(folder, true).context("freeze the container")?;
            let read = |name| std::fs::read_to_string(folder.join(name)).unwrap_or_default();
            if read("freezer.state").contains("FROZEN") || read("cgroup.events").contains("frozen 1") {
                frozen += read("cgroup.procs").lines().count().max(1);
            }
        }
        self.frozen = self.frozen.max(frozen);
        std::thread::sleep(time);
        Ok(())
    }

    fn evidence(&self) -> Result<Evidence> {
        Ok(Evidence::new(self.frozen as u64, "processes frozen"))
    }
}

pub fn undo(job: &Job) -> Result<()> {
    let mut folders = job.processes.iter().filter_map(|process| process.cgroup("freezer").ok());
    folders.try_for_each(|folder| set_frozen(folder, false)).context("thaw the container")
}

fn set_frozen(folder: &Path, is_frozen: bool) -> io::Result<()> {
    let written = if folder.join("freezer.state").try_exists()? {
        std::fs::write(folder.join("freezer.state"), if is_frozen { "FROZEN" } else { "THAWED" })
    } else {
        std::fs::write(folder.join("cgroup.freeze"), if is_frozen { "1" } else { "0" })
    };
    written.or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}
