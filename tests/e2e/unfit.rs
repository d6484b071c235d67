//! `balsa up` on a host that lacks something: one list that names it all, and nothing is changed.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use balsa_lab::process::expect_success;
use balsa_lab::{Cluster, Host, binary};

/// What is done to the host before the start (a shell line in a mount namespace of its own), and what is then said.
const UNFIT: [(&str, &str); 13] = [
    (
        "mount --bind /dev/null \"$(command -v nft)\"",
        "the command nft is missing: install the package nftables",
    ),
    (
        "mount --bind /dev/null \"$(command -v containerd)\"",
        "the command containerd is missing: install the package containerd",
    ),
    (
        "mount --bind /dev/null \"$(command -v runc)\"",
        "the command runc is missing: install the package runc",
    ),
    (
        "mount --bind /dev/null \"$(command -v conntrack)\"",
        "the command conntrack is missing: install the package conntrack",
    ),
    ("mount -t tmpfs none /sys/fs/cgroup", "no cgroups are mounted at /sys/fs/cgroup"),
    (
        "mount -t tmpfs none /run && mkdir -p /run/lib/modules/old && echo old >/run/release && \
         touch /run/lib/modules/old/modules.dep /run/lib/modules/old/modules.builtin && \
         mount --bind /run/release /proc/sys/kernel/osrelease && mount -t tmpfs none /sys/module && \
         mount -t overlay none /lib -o lowerdir=/run/lib:/lib",
        "error: [modules] the kernel module veth is missing",
    ),
    ("ulimit -n 2000 && ulimit -Sn 500", "warning: only 2000 files may be open"),
    (
        "echo 128 >/run/few && mount --bind /run/few /proc/sys/fs/inotify/max_user_instances",
        "sysctl -w fs.inotify.max_user_instances=512",
    ),
    ("mount -t tmpfs none /var/lib && mkdir /var/lib/k0s", "warning: k0s has left /var/lib/k0s"),
    (
        "mkdir -p /var/lib/rancher/k3s",
        "k3s-uninstall.sh, which deletes the cluster's state on this machine and the volumes in /var/lib/rancher/k3s/storage",
    ),
    ("{ ip link show cni0 2>&1 || ip link add cni0 type bridge; }", "has left the interface cni0"),
    ("ip route replace 10.244.3.0/24 dev eth0", "the route to 10.244.3.0/24 lies in"),
    ("mount -t tmpfs none /usr/lib/cni", "the CNI plugin bridge is in neither /usr/lib/cni nor /opt/cni/bin"),
];

pub fn unfit_hosts_are_told() -> Result<()> {
    let host = Host::create()?;
    let folder = tempfile::tempdir().context("make a folder")?;
    let data_dir = folder.path().join("data").display().to_string();
    let up = binary("balsa")?.display().to_string();
    let script =
        format!("{} && exec \"$0\" up --data-dir \"$@\"", UNFIT.map(|(damage, _)| damage).join(" && "));
    let damaged = |flags: &[&str]| {
        host.command("unshare").args(["-m", "sh", "-c", &script, &up, &data_dir]).args(flags).output()
    };
    let said = String::from_utf8(damaged(&["--secure-port=10250"])?.stderr)?;
    for sentence in UNFIT.iter().map(|(_, sentence)| *sentence).chain(["error: [ports] port 10250"]) {
        ensure!(said.contains(sentence), "not {sentence:?} in:\n{said}");
    }
    let [first, second, ..] = host.address().octets();
    for flag in ["--cluster-cidr", "--service-cidr"] {
        let overlapping =
            ["up", "--no-start", "--data-dir", &data_dir, flag, &format!("{first}.{second}.0.0/16")];
        refuses(host.command(&up).args(overlapping), "error: [ranges] this machine's address")?;
    }
    ensure!(!folder.path().join("data").exists(), "a refused start made its data directory");
    expect_success(
        "a store needs nothing of a node",
        &damaged(&["--only=store", "--no-start", "--node-name=elsewhere"])?,
    )?;
    let nobody = ["--reuid", "65534", "--clear-groups", &up, "up", "--data-dir", &data_dir];
    refuses(host.command("setpriv").args(nobody), "needs root: run it with sudo")?;
    let named = ["up", "--data-dir", &data_dir, "--node-name", "here"];
    refuses(host.command(&up).args(named), "belongs to the node elsewhere, not to here")?;
    let long = format!("/tmp/{}", "x".repeat(80));
    refuses(
        host.command(&up).args(["up", "--data-dir", &long]),
        "is too long: the sockets below it would not fit",
    )
}

/// Beside a cluster that runs.
pub fn second_start_is_told(cluster: &mut Cluster) -> Result<()> {
    let up = binary("balsa")?;
    let own = cluster.data_dir().display().to_string();
    let again = ["up", "--node-name", "node-1", "--data-dir", &own];
    refuses(cluster.host().command(&up).args(again), "another balsa up runs with --data-dir")?;
    let other = cluster.scratch().join("second").display().to_string();
    refuses(
        cluster.host().command(&up).args(["up", "--data-dir", &other]),
        "port 6443 for the API server cannot be used",
    )
}

pub(super) fn refuses(command: &mut Command, sentence: &str) -> Result<()> {
    let output = command.output().with_context(|| format!("run {command:?}"))?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(!output.status.success(), "it started, and should have said {sentence:?}");
    ensure!(said.starts_with("balsa: ") && said.contains(sentence), "not {sentence:?} but:\n{said}");
    // The findings of preflight are indented.
    ensure!(
        said.lines().filter(|line| !line.starts_with("  ")).count() == 1,
        "more than one sentence:\n{said}"
    );
    Ok(())
}
