//! Stops Balsa's own processes with SIGSTOP. They share their cgroup with the container runtime, so it cannot be frozen.

use std::time::Duration;

use anyhow::Result;
use nix::sys::signal::Signal;

use crate::job::{Evidence, Held, Job};

pub struct Suspend<'a> {
    job: &'a Job,
    stopped: usize,
}

pub fn inject(job: &Job) -> Suspend<'_> {
    Suspend { job, stopped: 0 }
}

impl Held for Suspend<'_> {
    /// It stops them again each time, since the end of an overlapping pause continues them.
    fn hold(&mut self, time: Duration) -> Result<()> {
        self.job.processes.iter().try_for_each(|process| process.signal(Signal::SIGSTOP))?;
        std::thread::sleep(time);
        self.stopped =
            self.stopped.max(self.job.processes.iter().filter(|one| one.state() == Some('T')).count());
        Ok(())
    }

    fn evidence(&self) -> Result<Evidence> {
        Ok(Evidence::new(self.stopped as u64, "processes stopped"))
    }
}

pub fn undo(job: &Job) -> Result<()> {
    job.processes.iter().try_for_each(|process| process.signal(Signal::SIGCONT))
}
