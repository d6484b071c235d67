//! NetworkPolicy holds from a pod's first command on, follows labels, and leaves no rule behind.

use anyhow::{Result, ensure};
use balsa_lab::{Cluster, eventually};

use super::kubectl::{RUNNING, kubectl, until_ready};
use super::output::stdout_of;

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/manifests/policy.yaml");

pub fn policies_are_enforced(cluster: &mut Cluster) -> Result<()> {
    cluster.kubectl_ok(&["apply", "-f", MANIFEST])?;
    until_ready(cluster, "pod/guarded pod/visitor")?;
    let first = cluster.kubectl_until("the first try ends", RUNNING, &["logs", "visitor"], |log| {
        log.contains("open") || log.contains("shut")
    })?;
    ensure!(first.contains("shut"), "the pod's first command got past its policy");

    until(cluster, "visitor", "guarded 80", "open")?;
    until(cluster, "guarded", "guarded.default.svc 80", "open")?;
    kubectl(cluster, "label pod visitor role-")?;
    until(cluster, "visitor", "guarded 80", "shut")?;
    nft(cluster, "delete table inet balsa-policy; delete table ip balsa-network")?;
    eventually("masquerading returns", RUNNING, || nft(cluster, "list chain ip balsa-network postrouting"))?;
    until(cluster, "visitor", "guarded 80", "shut")?;

    kubectl(cluster, "delete networkpolicy --all")?;
    until(cluster, "visitor", "$KUBERNETES_SERVICE_HOST 443", "open")?;
    eventually("the table goes", RUNNING, || {
        ensure!(!nft(cluster, "list tables")?.contains("balsa-policy"));
        Ok(())
    })?;
    cluster.kubectl_ok(&["delete", "-f", MANIFEST, "--ignore-not-found", "--now", "--timeout=60s"]).map(drop)
}

fn until(cluster: &Cluster, pod: &str, to: &str, wanted: &str) -> Result<String> {
    let line = format!("nc -w 1 {to} -e true && echo open || echo shut");
    let what = format!("{pod} finds {to} {wanted}");
    cluster
        .kubectl_until(&what, RUNNING, &["exec", pod, "--", "sh", "-c", &line], |said| said.trim() == wanted)
}

fn nft(cluster: &Cluster, line: &str) -> Result<String> {
    stdout_of(cluster.host().command("nft").arg(line))
}
