//! Enables the controllers of cgroup v2 for the groups below a group.
//!
//! The kernel refuses that for a group with processes, except for the machine's root (cgroup-v2.rst, "No Internal Process
//! Constraint"). The top group of a container only looks like the root, so its processes first move into a group below it.

#![expect(clippy::disallowed_methods, reason = "it uses files of the kernel, which are in memory")]

use std::path::Path;
use std::{fs, io};

use nix::errno::Errno;

use super::{Hierarchy, ROOT};
use crate::limits;

const WANTED: [&str; 6] = ["cpu", "memory", "pids", "cpuset", "io", "hugetlb"];
/// k3s and Docker-in-Docker use the same name. `docker exec` follows process 1 into it.
const OWN_GROUP: &str = "init";

/// Does nothing outside of a container, and with cgroup v1.
pub async fn prepare_container() -> io::Result<()> {
    if Hierarchy::detect() == Hierarchy::V2 { leave_top(Path::new(ROOT)).await } else { Ok(()) }
}

async fn leave_top(top: &Path) -> io::Result<()> {
    // The machine's root is the only group without this file.
    if !top.join("cgroup.type").try_exists()? {
        return Ok(());
    }
    for _ in 0..limits::CGROUP_TRIES {
        move_processes(top, &top.join(OWN_GROUP))?;
        match enable(top) {
            // A process has started meanwhile.
            Err(error) if error.kind() == io::ErrorKind::ResourceBusy => {}
            outcome => return outcome,
        }
        tokio::time::sleep(limits::CGROUP_PAUSE).await;
    }
    enable(top)
}

fn move_processes(from: &Path, to: &Path) -> io::Result<()> {
    for pid in fs::read_to_string(from.join("cgroup.procs"))?.lines() {
        fs::create_dir_all(to)?;
        match fs::write(to.join("cgroup.procs"), pid) {
            Err(error) if error.raw_os_error() == Some(Errno::ESRCH as i32) => {}
            moved => moved?,
        }
    }
    Ok(())
}

/// Enables those controllers that the group has.
pub(super) fn enable(group: &Path) -> io::Result<()> {
    let file = group.join("cgroup.subtree_control");
    let available = fs::read_to_string(group.join("cgroup.controllers"))?;
    let enabled = fs::read_to_string(&file)?;
    let is_missing =
        |name: &&str| WANTED.contains(name) && !enabled.split_whitespace().any(|known| known == *name);
    let missing: Vec<_> =
        available.split_whitespace().filter(is_missing).map(|name| format!("+{name}")).collect();
    if missing.is_empty() {
        return Ok(());
    }
    // In one write: beside processes the kernel would accept `cpu` alone, and then allow no process in the groups below.
    let change = missing.join(" ");
    fs::write(&file, &change).map_err(|error| {
        let advice = match error.kind() {
            io::ErrorKind::ResourceBusy => "; move the processes of that group into another",
            _ => "",
        };
        io::Error::new(error.kind(), format!("write {change} to {}: {error}{advice}", file.display()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plain files stand in for the kernel's. The check `container` of `./dev vm` uses real ones.
    fn group() -> tempfile::TempDir {
        let group = tempfile::tempdir().unwrap();
        let files =
            [("controllers", "cpu memory pids rdma\n"), ("subtree_control", "cpu\n"), ("procs", "1\n")];
        for (name, text) in files {
            fs::write(group.path().join(format!("cgroup.{name}")), text).unwrap();
        }
        group
    }

    #[tokio::test]
    async fn processes_leave_the_top_group_of_a_container_but_not_the_root_of_a_machine() {
        let top = group();
        let read = |name: &str| fs::read_to_string(top.path().join(name)).unwrap();
        leave_top(top.path()).await.unwrap();
        assert!(!top.path().join(OWN_GROUP).exists());

        fs::write(top.path().join("cgroup.type"), "domain\n").unwrap();
        leave_top(top.path()).await.unwrap();
        assert_eq!(read("init/cgroup.procs"), "1");
        assert_eq!(read("cgroup.subtree_control"), "+memory +pids");
    }

    #[test]
    fn a_refused_write_is_an_error() {
        let group = group();
        let file = group.path().join("cgroup.subtree_control");
        fs::remove_file(&file).unwrap();
        // Not even root can write to it.
        std::os::unix::fs::symlink("/proc/version", &file).unwrap();
        let error = enable(group.path()).unwrap_err().to_string();
        assert!(error.starts_with("write +cpu +memory +pids to "), "{error}");
    }
}
