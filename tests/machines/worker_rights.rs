//! A worker's files and its token give no more than a worker's rights.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use balsa_apiserver::pki::CertInfo;

use crate::harness::{Machine, until};

const NODE: &str = "--kubeconfig=/var/lib/balsa/pki/kubelet.kubeconfig";
const MACHINE: &str = "--kubeconfig=/var/lib/balsa/pki/machine.kubeconfig";
const FORBIDDEN: [&str; 6] = [
    "get --raw /api/v1/namespaces/kube-system/secrets",
    "get --raw /api/v1/nodes/m1/proxy/pods",
    "delete --raw /api/v1/nodes/m1",
    "delete --raw /api/v1/namespaces/default/pods/on-m1",
    "delete --raw /api/v1/namespaces/kube-system/configmaps/balsa-machine-w1",
    "create clusterrolebinding more --clusterrole=cluster-admin --group=system:nodes",
];

pub fn check(w1: &Machine, m1: &Machine) -> Result<()> {
    check_files(w1)?;
    until("the node reads itself", || w1.kubectl(&format!("{NODE} get --raw /api/v1/nodes/w1")))?;
    for credential in [NODE, MACHINE, &token_flags(m1)?] {
        for request in FORBIDDEN {
            // Any other error, such as a timeout, proves nothing, so the request is repeated.
            let was_allowed = until(request, || match w1.kubectl(&format!("{credential} {request}")) {
                Err(error) if error.to_string().to_lowercase().contains("forbidden") => Ok(false),
                outcome => outcome.map(|_| true),
            })?;
            ensure!(!was_allowed, "kubectl {credential} {request} was allowed");
        }
    }
    Ok(())
}

fn check_files(w1: &Machine) -> Result<()> {
    let found = w1.sh(r"find /var/lib/balsa/pki -name '*.key' -printf '%P\n'")?;
    let keys: BTreeSet<_> = found.lines().collect();
    ensure!(keys == ["kubelet-client.key", "kubelet.key", "machine.key"].into(), "the worker has {keys:?}");
    ensure!(!w1.data_dir().join("kubeconfig").exists(), "the worker has the administrator's kubeconfig");

    let pem = std::fs::read_to_string(w1.data_dir().join("pki/kubelet.crt"))?;
    let names = BTreeSet::from_iter(CertInfo::read(&pem).context("read kubelet.crt")?.sans);
    ensure!(
        names == [w1.name().to_owned(), w1.address().to_string()].into(),
        "the worker may serve as {names:?}"
    );
    Ok(())
}

/// The flags with which kubectl uses a worker's token, whose first two words are a bootstrap token.
fn token_flags(m1: &Machine) -> Result<String> {
    let line = m1.join_line("")?;
    let words: Vec<_> = line.split_once("--token ").context("no token")?.1.split('.').take(2).collect();
    Ok(format!(
        "--kubeconfig=/dev/null --certificate-authority=/var/lib/balsa/pki/ca.crt --server=https://{}:6443 --token={}",
        m1.address(),
        words.join(".")
    ))
}
