//! The first process of a machine: makes the folders that are the machine's own, then reaps until it is killed.
//!
//! It is process 1 of a process namespace, so killing it is the machine's power switch: the kernel ends all processes in
//! it, containers too, and takes the mounts of its mount namespace away with them.

use std::convert::Infallible;
use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

use super::life::Life;
use crate::disk::mount::DEVICE as DISK_DEVICE;
use crate::process::{READY, say_ready};
use crate::sweep;

/// Where a machine sees its data. Short, since paths of sockets below it are limited to 107 bytes.
pub const DATA: &str = "/run/balsa";

/// The folder below a machine's data that it sees as `/var/lib/balsa`.
pub const BALSA_DIR: &str = "balsa";
/// The folder below a machine's data that it sees as `/etc/balsa`.
pub const ETC_DIR: &str = "etc";

/// Each machine has its own copy of these places, in a folder below its data.
const OWN_FOLDERS: [(&str, &str); 5] = [
    ("/var/lib/balsa", BALSA_DIR),
    ("/etc/balsa", ETC_DIR),
    ("/var/log/pods", "pod-logs"),
    ("/var/log/containers", "log-links"),
    ("/var/lib/cni", "cni"),
];

/// `data` becomes [`DATA`]. Must run as process 1 of new process and mount namespaces.
pub fn run(data: &Path) -> Result<Infallible> {
    let mut signals = SigSet::empty();
    signals.add(Signal::SIGCHLD);
    signals.thread_block().context("hold back SIGCHLD")?;
    mount_folders(data)?;
    say_ready()?;
    loop {
        signals.wait().context("wait for a child's end")?;
        while let Ok(status) = waitpid(Pid::from_raw(-1), Some(WaitPidFlag::WNOHANG)) {
            if status == WaitStatus::StillAlive {
                break;
            }
        }
    }
}

/// Starts a process that will [`say_ready`].
pub fn spawn(command: &mut Command) -> Result<Child> {
    // A group of its own: a Ctrl-C in the terminal is for the lab.
    command.process_group(0).stdin(Stdio::null()).stdout(Stdio::piped()).current_dir("/");
    command.spawn().with_context(|| format!("run {command:?}"))
}

/// Waits until it has. The first process of a machine is known by another id in its own namespace: this is not to be
/// called there. One that does not get ready is killed.
pub fn wait_ready(mut child: Child) -> Result<Life> {
    let ready = hear_ready(&mut child);
    if ready.is_err() {
        // Gone by itself is as good.
        let _ = child.kill().and_then(|()| child.wait());
    }
    ready
}

fn hear_ready(child: &mut Child) -> Result<Life> {
    let life = Life::of(child.id())?;
    let mut line = String::new();
    let output = child.stdout.take().expect("its output is piped");
    BufReader::new(output).read_line(&mut line).context("hear whether it is ready")?;
    ensure!(line.trim() == READY, "it did not get ready: it said why above");
    Ok(life)
}

fn mount_folders(data: &Path) -> Result<()> {
    let nothing = None::<&str>;
    mount(nothing, "/", nothing, MsFlags::MS_REC | MsFlags::MS_PRIVATE, nothing)
        .context("keep the machine's mounts to itself")?;
    leave_other_disks(data)?;
    mount(Some("proc"), "/proc", Some("proc"), MsFlags::empty(), nothing).context("mount /proc")?;
    let resolver = std::fs::canonicalize("/etc/resolv.conf");
    // Network namespaces of pods, sockets and locks of the runtime are below /run.
    mount(Some("tmpfs"), "/run", Some("tmpfs"), MsFlags::empty(), Some("mode=755")).context("mount /run")?;
    if let Ok(place) = resolver {
        replace_resolver(&place).with_context(|| format!("replace {}", place.display()))?;
    }
    bind(data, Path::new(DATA))?;
    hide_real_node().context("give the machine its own /var/lib")?;
    OWN_FOLDERS.iter().try_for_each(|(place, name)| bind(&Path::new(DATA).join(name), Path::new(place)))?;
    // As systemd does. These are new peer groups, so no mount reaches the real machine.
    mount(nothing, "/", nothing, MsFlags::MS_REC | MsFlags::MS_SHARED, nothing)
        .context("share mounts with containers")
}

/// `balsa up` links `/var/lib/kubelet` and reads `/etc/cni`. The machine must neither see nor change the real ones.
/// The rest of `/var/lib` stays, because the checkout or the lab's data may be there.
fn hide_real_node() -> Result<()> {
    let cover = |place: &str| mount(Some("tmpfs"), place, Some("tmpfs"), MsFlags::empty(), Some("mode=755"));
    let (place, real) = (Path::new("/var/lib"), Path::new("/run/real-lib"));
    bind(place, real)?;
    cover("/var/lib")?;
    for entry in std::fs::read_dir(real)? {
        let entry = entry?;
        if entry.file_name() != "kubelet" && entry.path().is_dir() {
            bind(&entry.path(), &place.join(entry.file_name()))?;
        }
    }
    umount2(real, MntFlags::MNT_DETACH)?;
    if Path::new("/etc/cni").try_exists()? {
        cover("/etc/cni")?;
    }
    Ok(())
}

/// The lab's network has no name server, so a lookup must fail at once instead of timing out.
fn replace_resolver(place: &Path) -> std::io::Result<()> {
    // With systemd-resolved the file is below /run, which is empty now.
    let own = if place.starts_with("/run") { place } else { Path::new("/run/resolv.conf") };
    std::fs::create_dir_all(own.parent().expect("it is below /run"))?;
    std::fs::write(own, "search cluster.local\n")?;
    Ok(mount(Some(own), place, None::<&str>, MsFlags::MS_BIND, None::<&str>)?)
}

/// Disks of other machines' stores, which this one would keep in use after they are gone.
fn leave_other_disks(data: &Path) -> Result<()> {
    for mount in sweep::mounts()?.iter().filter(|mount| mount.device == DISK_DEVICE) {
        let place = Path::new(&mount.place);
        if !place.starts_with(data) {
            umount2(place, MntFlags::MNT_DETACH).with_context(|| format!("leave {}", mount.place))?;
        }
    }
    Ok(())
}

fn bind(from: &Path, to: &Path) -> Result<()> {
    for folder in [from, to] {
        std::fs::create_dir_all(folder).with_context(|| format!("create {}", folder.display()))?;
    }
    mount(Some(from), to, None::<&str>, MsFlags::MS_BIND | MsFlags::MS_REC, None::<&str>)
        .with_context(|| format!("mount {} at {}", from.display(), to.display()))
}
