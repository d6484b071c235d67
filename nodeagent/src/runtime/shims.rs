//! Ends shims that containerd has left behind: it forgets the shim of a task if it or its caller stops while it starts or deletes that task.

use std::collections::HashSet;
use std::convert::Infallible;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use procfs::process::{Process, all_processes};
use tracing::warn;

use crate::limits;

/// Ends the shims of the containerd with this socket that run nothing. Meant for when it has stopped and its pods are gone.
pub fn end_idle(socket: &Path) {
    end_idle_if(socket, |_| true);
}

/// Keeps ending the idle shims whose bundle a running containerd has deleted. It looks often at first, after a crash.
pub(super) async fn sweep(socket: PathBuf) -> Infallible {
    let mut pause = limits::SHIM_SWEEP.first;
    loop {
        tokio::time::sleep(pause).await;
        pause = limits::SHIM_SWEEP.after(pause);
        let socket = socket.clone();
        crate::blocking::run(move || end_idle_if(&socket, has_lost_bundle)).await;
    }
}

/// A shim runs in its bundle.
fn has_lost_bundle(shim: &Process) -> bool {
    shim.cwd().is_ok_and(|bundle| bundle.as_os_str().as_encoded_bytes().ends_with(b" (deleted)"))
}

fn end_idle_if(socket: &Path, is_forgotten: fn(&Process) -> bool) {
    let processes: Vec<Process> = match all_processes() {
        Ok(all) => all.flatten().collect(),
        Err(error) => return warn!(%error, "cannot look for shims that are left"),
    };
    let parents: HashSet<i32> =
        processes.iter().filter_map(|process| Some(process.stat().ok()?.ppid)).collect();
    let is_left = |process: &&Process| {
        !parents.contains(&process.pid)
            && process.cmdline().is_ok_and(|words| is_shim_of(&words, socket.as_os_str()))
            && is_forgotten(process)
    };
    for shim in processes.iter().filter(is_left) {
        if let Err(error) = kill(Pid::from_raw(shim.pid), Signal::SIGKILL) {
            warn!(%error, pid = shim.pid, "a shim that runs nothing was left");
        }
    }
}

pub(super) fn any_runs(socket: &Path) -> std::io::Result<bool> {
    let mut processes = all_processes().map_err(std::io::Error::other)?.flatten();
    Ok(processes.any(|process| process.cmdline().is_ok_and(|words| is_shim_of(&words, socket.as_os_str()))))
}

fn is_shim_of(command: &[String], socket: &OsStr) -> bool {
    let program = command.first().and_then(|path| Path::new(path).file_name());
    program.is_some_and(|name| name.as_encoded_bytes().starts_with(b"containerd-shim"))
        && command.windows(2).any(|pair| pair[0] == "-address" && OsStr::new(&pair[1]) == socket)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sweep_ends_only_a_shim_without_a_bundle() {
        use std::io::Read;
        use std::os::unix::process::{CommandExt, ExitStatusExt};
        use std::process::{Command, Stdio};

        let [kept, deleted] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let socket = kept.path().join("containerd.sock");
        let shims = [&kept, &deleted].map(|bundle| {
            let mut shell = Command::new("sh");
            shell.arg0("containerd-shim").args(["-c", "echo; read line", "-address"]).arg(&socket);
            let mut shim =
                shell.current_dir(bundle).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
            shim.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
            shim
        });
        drop(deleted);
        end_idle_if(&socket, has_lost_bundle);
        assert_eq!(shims.map(|mut shim| shim.wait().unwrap().signal()), [None, Some(9)]);
    }

    #[test]
    fn a_shim_belongs_to_the_socket_that_it_was_given() {
        let rows = [
            ("/usr/bin/containerd-shim-runc-v2 -namespace k8s.io -id 1 -address /a/containerd.sock", true),
            ("/usr/bin/containerd-shim-runc-v2 -namespace k8s.io -id 1 -address /b/containerd.sock", false),
            ("/usr/bin/containerd-shim-runc-v2 -id /a/containerd.sock -address", false),
            ("/usr/bin/tail -address /a/containerd.sock", false),
            ("", false),
        ];
        for (command, is_ours) in rows {
            let words: Vec<String> = command.split_whitespace().map(str::to_owned).collect();
            assert_eq!(is_shim_of(&words, OsStr::new("/a/containerd.sock")), is_ours, "{command}");
        }
    }
}
