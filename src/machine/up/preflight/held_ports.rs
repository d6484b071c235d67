//! Finds the ports on which the running machine listens. A restart frees them, so `balsa check` does not count them as taken.

use std::collections::BTreeSet;
use std::fs;

use crate::host::layout::Layout;
use crate::host::part::Part;
use crate::host::process::Process;

/// The state `TCP_LISTEN` in `/proc/net/tcp`.
const LISTENING: &str = "0A";

pub fn of(layout: &Layout) -> BTreeSet<u16> {
    let self_locked =
        Part::ALL.map(|part| layout.part_lock_file(part)).into_iter().chain([layout.nodeagent_pid_file()]);
    let files = self_locked.map(|file| (file.clone(), file)).chain([(layout.pid_file(), layout.lock_file())]);
    let processes = files.filter_map(|(pid_file, lock_file)| {
        let pid = fs::read_to_string(pid_file).ok()?.trim().parse().ok()?;
        // Otherwise another process has been given the number since.
        Some(Process { pid }).filter(|process| process.has_open(&lock_file))
    });
    processes.flat_map(|process| of_process(&process)).collect()
}

fn of_process(process: &Process) -> Vec<u16> {
    let descriptors = fs::read_dir(process.file("fd")).into_iter().flatten().flatten();
    let open: BTreeSet<_> =
        descriptors.filter_map(|entry| Some(entry.path().read_link().ok()?.display().to_string())).collect();
    let tables =
        ["net/tcp", "net/tcp6"].map(|name| fs::read_to_string(process.file(name)).unwrap_or_default());
    let port = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, local, _, LISTENING, _, _, _, _, _, inode, ..] if open.contains(&format!("socket:[{inode}]")) => {
            u16::from_str_radix(local.rsplit_once(':')?.1, 16).ok()
        }
        _ => None,
    };
    tables.iter().flat_map(|table| table.lines()).filter_map(port).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::lock::DataDirLock;

    #[test]
    fn a_port_is_held_only_by_the_process_that_has_the_lock() {
        let folder = tempfile::tempdir().unwrap();
        let layout = Layout { data_dir: folder.path().into() };
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        fs::write(layout.pid_file(), std::process::id().to_string()).unwrap();
        assert!(of(&layout).is_empty());
        let _lock = DataDirLock::acquire(&layout, &[]).unwrap();
        assert!(of(&layout).contains(&port));
    }
}
