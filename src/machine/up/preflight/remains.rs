//! Looks for the remains of other clusters. They are named and never removed.

use std::path::Path;

use super::{Findings, Settings, programs};

/// A file, the installer that leaves it, the command that undoes that, and where that command deletes volumes.
const FILES: [(&str, &str, &str, &str); 5] = [
    ("/etc/kubernetes/kubelet.conf", "kubeadm", "kubeadm reset", "/var/lib/kubelet"),
    ("/etc/kubernetes/manifests/kube-apiserver.yaml", "kubeadm", "kubeadm reset", "/var/lib/kubelet"),
    ("/var/lib/rancher/k3s", "k3s", "k3s-uninstall.sh", "/var/lib/rancher/k3s/storage"),
    ("/var/lib/rancher/rke2", "RKE2", "rke2-uninstall.sh", "/var/lib/rancher/rke2 and /var/lib/kubelet"),
    ("/var/lib/k0s", "k0s", "k0s reset", "/var/lib/k0s"),
];
const LINKS: [&str; 5] = ["cni0", "flannel.1", "cilium_host", "vxlan.calico", "kube-ipvs0"];
/// A line of `nft list chains`, its owner, and how it is undone. The first match counts: Balsa has a table kube-proxy too.
const RULES: [(&str, &str, &str); 3] = [
    ("table ip balsa-network", "another Balsa", "balsa down with its --data-dir"),
    ("table ip kube-proxy", "kube-proxy", "kube-proxy --cleanup"),
    ("chain KUBE-SERVICES", "kube-proxy", "kube-proxy --cleanup"),
];

pub fn check(settings: &Settings, findings: &mut Findings) {
    match crate::host::other_node::with_pods(&settings.layout) {
        Ok(None) => {}
        Ok(Some(other)) => findings.fatal(format!(
            "the pods of another node use this machine's pod network: stop them with balsa down --data-dir {}",
            other.display()
        )),
        Err(error) => findings.warning(format!("cannot look for the pods of another node: {error:#}")),
    }
    if has_run(settings) {
        return;
    }
    let listed = |program, arguments| programs::output(program, arguments).unwrap_or_default();
    let (chains, links) = (listed("nft", &["list", "chains"]), listed("ip", &["-brief", "link"]));
    for (file, owner, command, volumes) in FILES.into_iter().filter(|(file, ..)| Path::new(file).exists()) {
        findings.warning(format!(
            "{owner} has left {file}: if that cluster is no longer needed, copy the data that you want to keep, and then run \
             {command}, which deletes the cluster's state on this machine and the volumes in {volumes}"
        ));
    }
    if let Some((rule, owner, remedy)) = RULES.into_iter().find(|(line, ..)| chains.contains(line)) {
        findings
            .warning(format!("{owner} has left {rule}: if that cluster is no longer needed, run {remedy}"));
    }
    for link in
        links.lines().filter_map(|line| line.split([' ', '@']).next()).filter(|link| LINKS.contains(link))
    {
        findings.warning(format!(
            "another pod network has left the interface {link}: remove it with ip link delete {link}"
        ));
    }
}

/// After a start, the rules and routes are this node's own.
pub fn has_run(Settings { layout, .. }: &Settings) -> bool {
    layout.runtime_dir().join("containerd").exists() || layout.runtime_endpoint_file().exists()
}
