//! Network faults that outlive the program which injects them, as the lab's do. [`holder::undo`] ends them.

use std::path::Path;

use anyhow::{Context, Result, bail};

use crate::job::{Action, Job};
use crate::{holder, namespace, network};

/// Injects a fault that needs no process.
pub fn add_rules(job: &Job) -> Result<()> {
    match &job.action {
        Action::Network { traffic, effect } if !network::needs_queue(traffic, effect) => {
            namespace::of_job(job, || network::inject(job, traffic, effect).map(drop))?
                .context("the host is gone")
        }
        _ => bail!("a process must hold this fault"),
    }
}

/// Holds the job of this file until the file or the namespace is gone.
pub fn hold(file: &Path) -> Result<()> {
    let job = holder::read(file)?.context("the job is gone")?;
    let is_over = || !file.exists() || job.network_namespace.as_ref().is_none_or(|path| !path.exists());
    let held = namespace::of_job(&job, || holder::hold(&job, is_over));
    held.and(holder::recover(file))
}
