//! Claims work on a new cluster: the data outlives its pod and the agent, and goes with its claim.

use anyhow::{Result, ensure};
use balsa_lab::Cluster;

use super::kubectl::{RUNNING, get, kubectl, sh, until_gone};

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/manifests/volumes.yaml");

pub fn claims_keep_their_data(cluster: &mut Cluster) -> Result<()> {
    cluster.kubectl_ok(&["apply", "-f", MANIFEST])?;
    in_pod(cluster, "echo kept > /data/file && touch /scratch/file && ls /tools/bin/sh")?;
    cluster.process().kill_nine()?;
    cluster.resume()?;
    kubectl(cluster, "delete pod diary-0 --timeout=60s")?;
    let found = in_pod(cluster, "cat /data/file; stat -c %g /data/file; ls /scratch")?;
    ensure!(found == "kept\n2000\n", "the next pod finds: {found}");

    let folders = get(cluster, "pv", "{.items[*].spec.local.path}")?;
    let any_exists = || folders.split(' ').any(|folder| std::path::Path::new(folder).exists());
    ensure!(any_exists(), "no folders: {folders}");
    cluster.kubectl_ok(&["delete", "-f", MANIFEST])?;
    until_gone(cluster, "pv")?;
    ensure!(!any_exists(), "folders are left: {folders}");
    Ok(())
}

fn in_pod(cluster: &Cluster, script: &str) -> Result<String> {
    let described = ["describe", "pods", "-l", "app=diary"];
    cluster.kubectl_until("the pod runs", RUNNING, &described, |text| text.contains(" Running\n"))?;
    sh(cluster, "diary-0", script)
}
