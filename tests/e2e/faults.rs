//! `kill -9` of the agent while a pod starts and ends, and a containerd that dies and hangs: nothing leaks, and the claim keeps its data.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use balsa_lab::{Cluster, eventually};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::kubectl::{RUNNING, kubectl, until_ready};
use super::output::stdout_of;

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/manifests/faults.yaml");
const KINDS: [&str; 7] = ["address", "cgroup", "chain", "folder", "mount", "namespace", "shim"];

pub fn faults_leak_nothing(cluster: &mut Cluster) -> Result<()> {
    let before = census(cluster, None)?;
    cluster.kubectl_ok(&["apply", "-f", MANIFEST])?;
    let uid = field(cluster, "metadata.uid")?;
    let added = |cluster: &Cluster| anyhow::Ok(&census(cluster, Some(&uid))? - &before);

    // These appear just before the sandbox and just before the container.
    for sign in ["volumes", "etc-hosts"] {
        let sign = cluster.data_dir().join("node/pods").join(&uid).join(sign);
        eventually("the start goes on", RUNNING, || Ok(sign.metadata()?))?;
        cluster.process().kill_nine()?;
        cluster.resume()?;
    }
    in_pod(cluster, "echo kept > /data/file")?;
    let running = added(cluster)?;
    ensure!(
        KINDS.iter().all(|kind| running.iter().any(|(it, _)| it == kind)),
        "not all is counted: {running:#?}"
    );

    let id = "status.containerStatuses[0].containerID";
    let started = in_pod(cluster, "cut -d' ' -f22 /proc/1/stat")?;
    kill(containerd(cluster)?, Signal::SIGKILL)?;
    ensure!(in_pod(cluster, "cut -d' ' -f22 /proc/1/stat")? == started, "the container died with containerd");
    let first = field(cluster, id)?;
    // The command may die with its container.
    cluster.kubectl(&["exec", "struck", "--", "kill", "1"]).output()?;
    eventually("the next containerd tells of the exit", RUNNING, || {
        ensure!(field(cluster, id)? != first, "the container is not replaced");
        Ok(())
    })?;

    let hung = containerd(cluster)?;
    kill(hung, Signal::SIGSTOP)?;
    let deleted = kubectl(cluster, "delete pod struck --force --grace-period=0");
    let killed = cluster.process().kill_nine();
    kill(hung, Signal::SIGCONT).ok();
    deleted.and(killed)?;
    cluster.resume()?;
    eventually("all of the pod goes", RUNNING, || {
        let left = added(cluster)?;
        ensure!(left.is_empty(), "{left:#?}");
        Ok(())
    })?;

    cluster.kubectl_ok(&["apply", "-f", MANIFEST])?;
    ensure!(in_pod(cluster, "cat /data/file")? == "kept\n", "the claim lost its data");
    cluster.kubectl_ok(&["delete", "-f", MANIFEST]).map(drop)
}

fn field(cluster: &Cluster, path: &str) -> Result<String> {
    cluster.kubectl_ok(&["get", "pod", "struck", "-o", &format!("jsonpath={{.{path}}}")])
}

fn in_pod(cluster: &Cluster, script: &str) -> Result<String> {
    until_ready(cluster, "pod/struck")?;
    cluster.kubectl_until("the pod answers", RUNNING, &["exec", "struck", "--", "sh", "-c", script], |_| true)
}

fn containerd(cluster: &Cluster) -> Result<Pid> {
    let noted = std::fs::read_to_string(cluster.data_dir().join("node/runtime/containerd/containerd.pid"))?;
    Ok(Pid::from_raw(noted.parse()?))
}

/// Everything that pods hold on the machine, by kind. Clusters share the cgroups, so only those of the pod `uid` count.
fn census(cluster: &Cluster, uid: Option<&str>) -> Result<BTreeSet<(&'static str, String)>> {
    let node = cluster.data_dir().join("node");
    let ours = node.display().to_string();
    let printed = |program, words: &[&str]| stdout_of(cluster.host().command(program).args(words));
    let mut found = BTreeSet::new();
    for (kind, text, sign) in [
        ("mount", std::fs::read_to_string("/proc/self/mounts")?, ours.as_str()),
        ("namespace", printed("ip", &["netns", "list-id"])?, "nsid"),
        ("chain", printed("iptables-save", &["-t", "nat"])?, ":CNI-DN-"),
    ] {
        found.extend(text.lines().filter(|line| line.contains(sign)).map(|line| (kind, line.to_owned())));
    }
    let is_address = |file: &PathBuf| {
        file.file_name().is_some_and(|name| name.to_string_lossy().parse::<std::net::IpAddr>().is_ok())
    };
    let is_shim = |process: &PathBuf| {
        let words = std::fs::read_to_string(process.join("cmdline")).unwrap_or_default();
        words.contains("containerd-shim") && words.contains(&ours)
    };
    let hierarchies = entries("/sys/fs/cgroup").chain(["/sys/fs/cgroup".into()]);
    let groups = hierarchies.filter_map(|root| Some(root.join(format!("kubepods/besteffort/pod{}", uid?))));
    for (kind, paths) in [
        ("folder", entries(node.join("pods")).collect::<Vec<_>>()),
        ("address", entries(node.join("pod-addresses/balsa")).filter(is_address).collect()),
        ("shim", entries("/proc").filter(is_shim).collect()),
        ("cgroup", groups.filter(|group| group.exists()).collect()),
    ] {
        found.extend(paths.iter().map(|path| (kind, path.display().to_string())));
    }
    Ok(found)
}

fn entries(folder: impl AsRef<Path>) -> impl Iterator<Item = PathBuf> {
    std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}
