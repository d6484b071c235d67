//! Finds the cgroups of a container's process, and moves this process into them.

use std::path::Path;

use anyhow::{Context, Result, ensure};

use crate::job::Process;

const ROOT: &str = "/sys/fs/cgroup";

impl Process {
    /// Takes only cgroups that are named after the container, so neither a reused pid nor a hypervisor is struck.
    pub fn of_container(pid: i32, id: &str) -> Result<Self> {
        let listed = procfs::process::Process::new(pid).and_then(|process| process.cgroups());
        let own = listed.context("read the container's cgroups")?.into_iter().filter_map(|group| {
            let is_own =
                |path: &&Path| path.file_name().is_some_and(|name| name.to_string_lossy().contains(id));
            let below =
                Path::new(group.pathname.trim_start_matches('/')).ancestors().filter(is_own).last()?;
            let folder =
                Path::new(ROOT).join(group.controllers.first().map_or("", String::as_str)).join(below);
            folder.is_dir().then_some((group.controllers, folder))
        });
        let process = Self { cgroups: own.collect(), ..Self::find(pid)? };
        ensure!(!id.is_empty() && !process.cgroups.is_empty(), "the container has no cgroup of its own");
        Ok(process)
    }

    pub(crate) fn cgroup(&self, controller: &str) -> Result<&Path> {
        let found = self
            .cgroups
            .iter()
            .find(|(names, _)| names.is_empty() || names.iter().any(|name| name == controller));
        Ok(&found.with_context(|| format!("the container has no {controller} cgroup"))?.1)
    }

    /// Charges this process's CPU and memory to the container, and makes the process the OOM killer's first choice.
    pub(crate) fn join(&self) -> Result<()> {
        std::fs::write("/proc/self/oom_score_adj", "1000").context("raise the OOM score")?;
        let optional =
            ["cpuacct", "cpuset"].into_iter().filter_map(|controller| self.cgroup(controller).ok());
        for folder in [self.cgroup("cpu")?, self.cgroup("memory")?].into_iter().chain(optional) {
            std::fs::write(folder.join("cgroup.procs"), "0").context("join the container's cgroup")?;
        }
        Ok(())
    }
}
