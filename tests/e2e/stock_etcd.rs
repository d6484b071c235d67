//! Our apiserver on a stock etcd: it is only a client of the wire.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_lab::{Cluster, Process, binary, eventually};

use super::output::stdout_of;
use super::unfit::refuses;

pub fn apiserver_on_stock_etcd() -> Result<()> {
    let mut cluster = Cluster::prepare(&["--etcd-servers=http://127.0.0.1:12379"])?;
    let mut etcd = cluster.host().command("etcd");
    etcd.arg("--data-dir").arg(cluster.scratch().join("stock-etcd")).args([
        "--listen-client-urls=http://127.0.0.1:12379",
        "--advertise-client-urls=http://127.0.0.1:12379",
        "--listen-peer-urls=http://127.0.0.1:12380",
    ]);
    let etcd =
        Process::start(&mut etcd, &cluster.scratch().join("etcd.log")).context("package etcd-server")?;
    eventually("the stock etcd serves", Duration::from_secs(20), || etcdctl(&cluster, "endpoint health"))
        .with_context(|| etcd.log_tail(20))?;

    cluster.resume()?;
    super::hello::runs_and_answers(&mut cluster)?;
    super::verbs::kubectl_verbs(&mut cluster)?;
    let keys = etcdctl(&cluster, "get --prefix --keys-only /registry/namespaces/")?;
    ensure!(keys.contains("/registry/namespaces/default"), "the stock etcd holds the objects:\n{keys}");
    history_has_versions_but_no_users(&cluster)?;
    another_machine_makes_no_ca_of_its_own(&mut cluster)?;
    // The cluster goes before its store.
    drop(cluster);
    drop(etcd);
    Ok(())
}

fn history_has_versions_but_no_users(cluster: &Cluster) -> Result<()> {
    let script = "kubectl create configmap past --from-literal a=1; kubectl label configmap past b=2; $0 undo cm/past --yes; $0 history cm/past";
    let mut shell = cluster.host().command("sh");
    let shown =
        stdout_of(shell.args(["-ec", script]).arg(binary("balsa")?).env("KUBECONFIG", cluster.kubeconfig()))?;
    ensure!(
        shown.matches("by an unknown user").count() == 3 && shown.contains("ends at the last compaction"),
        "{shown}"
    );
    Ok(())
}

/// Two CAs for one store would refuse each other's clients.
fn another_machine_makes_no_ca_of_its_own(cluster: &mut Cluster) -> Result<()> {
    // Its ports are those of the second start.
    cluster.process().stop()?;
    let other = cluster.scratch().join("other");
    let up = binary("balsa")?;
    let mut second = cluster.host().command(&up);
    second.args(["up", "--etcd-servers=http://127.0.0.1:12379", "--data-dir"]).arg(&other);
    refuses(&mut second, "holds a cluster already, and its CA is not on this machine: join that cluster")?;
    ensure!(!other.join("pki").exists(), "certificates were made all the same");
    cluster.resume()
}

fn etcdctl(cluster: &Cluster, line: &str) -> Result<String> {
    let mut command = cluster.host().command("etcdctl");
    command.env("ETCDCTL_API", "3").arg("--endpoints=http://127.0.0.1:12379").args(line.split(' '));
    stdout_of(&mut command).context("etcdctl (package etcd-client)")
}
