//! `balsa down` takes away what `balsa up` made in the kernel; the next start finds the data.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use balsa_lab::{Cluster, binary};

use super::hello::{EXAMPLE, apply_hello};
use super::kubectl::get;
use super::output::stdout_of;

const DNS_ADDRESS: &str = " 10.96.0.10/32 ";

pub fn down_leaves_nothing_in_the_kernel(cluster: &mut Cluster) -> Result<()> {
    apply_hello(cluster)?;
    let pods = get(cluster, "pods -l app=hello", "{.items[*].metadata.uid}")?;
    ensure!(!pods.is_empty(), "no pods to take away");
    ensure!(loopback(cluster)?.contains(DNS_ADDRESS), "the cluster DNS address is on another device");

    let mut down = cluster.host().command(binary("balsa")?);
    stdout_of(down.args(["down", "--data-dir"]).arg(cluster.data_dir()))?;
    let left = loopback(cluster)?;
    ensure!(!left.contains(DNS_ADDRESS), "the cluster DNS address is left:\n{left}");
    let left = control_groups(&pods)?;
    ensure!(left.is_empty(), "control groups are left:\n{left}");

    cluster.resume()?;
    cluster.kubectl_ok(&["delete", "-f", EXAMPLE]).map(drop)
}

fn loopback(cluster: &Cluster) -> Result<String> {
    stdout_of(cluster.host().command("ip").args(["-o", "-4", "address", "show", "dev", "lo"]))
}

/// Those of the pods, in every controller.
fn control_groups(pods: &str) -> Result<String> {
    let mut find = Command::new("find");
    find.args(["/sys/fs/cgroup", "-type", "d", "(", "-false"]);
    for uid in pods.split(' ') {
        find.args(["-o", "-name", &format!("pod{uid}")]);
    }
    let found = find.arg(")").output().context("run find")?;
    // Not its status: groups of others may go while it looks.
    Ok(String::from_utf8_lossy(&found.stdout).into_owned())
}
