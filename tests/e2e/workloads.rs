//! What the control plane runs beyond deployments: daemons, component health, and controllers of which one leads.

use std::time::Duration;

use anyhow::{Result, ensure};
use balsa_lab::{Cluster, Process, binary};

use super::kubectl::{apply, get, kubectl, rolled_out, shows, until_gone};

const DAEMON: &str = "
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: agent }
spec:
  selector: { matchLabels: { app: agent } }
  updateStrategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } }
  template:
    metadata: { labels: { app: agent } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - { name: main, image: 'balsa.local/busybox:latest', imagePullPolicy: IfNotPresent, command: [sleep, '1000'] }
";

pub fn daemons_run_and_roll(cluster: &mut Cluster) -> Result<()> {
    let file = apply(cluster, "daemon.yaml", DAEMON)?;
    rolled_out(cluster, "daemonset/agent")?;
    kubectl(cluster, "set image daemonset/agent main=balsa.local/busybox:1")?;
    rolled_out(cluster, "daemonset/agent")?;
    let pods_run =
        |images| shows(cluster, "pods -l app=agent", "{.items[*].spec.containers[0].image}", images);
    pods_run("balsa.local/busybox:1")?;
    let history = kubectl(cluster, "rollout history daemonset/agent")?;
    ensure!(history.contains("\n1 ") && history.contains("\n2 "), "history of the daemon set:\n{history}");
    kubectl(cluster, "rollout undo daemonset/agent")?;
    rolled_out(cluster, "daemonset/agent")?;
    pods_run("balsa.local/busybox:latest")?;
    let sources =
        get(cluster, "events --field-selector involvedObject.name=agent", "{.items[*].source.component}")?;
    ensure!(sources.contains("daemonset-controller"), "sources of its events: {sources}");
    cluster.kubectl_ok(&["delete", "-f", &file])?;
    until_gone(cluster, "pods -l app=agent")
}

pub fn components_are_healthy(cluster: &mut Cluster) -> Result<()> {
    let healthy =
        get(cluster, "componentstatuses", "{range .items[*]}{.metadata.name}={.conditions[0].status} {end}")?;
    ensure!(healthy.trim() == "controller-manager=True etcd-0=True scheduler=True", "components: {healthy}");
    let dns = kubectl(cluster, "get service -n kube-system kube-dns")?;
    ensure!(dns.contains("10.96.0.10") && dns.contains("53/UDP,53/TCP"), "the DNS service:\n{dns}");
    Ok(())
}

/// Who holds the lease, and how often it has changed hands.
fn lease(cluster: &Cluster) -> Result<String> {
    get(cluster, "lease -n kube-system two-candidates", "{.spec.holderIdentity} {.spec.leaseTransitions}")
}

/// A leader that stops gives the lease back, so the other need not wait until it expires.
pub fn one_of_two_controllers_leads(cluster: &mut Cluster) -> Result<()> {
    let mut first = candidate(cluster, "first")?;
    first.wait_for_log("leading", Duration::from_secs(20))?;
    let led = lease(cluster)?;
    let mut second = candidate(cluster, "second")?;
    first.stop()?;
    second.wait_for_log("leading", Duration::from_secs(20))?;
    let leads = lease(cluster)?;
    let holder = |text: &str| text.split(' ').next().unwrap_or_default().to_owned();
    ensure!(!holder(&leads).is_empty() && holder(&led) != holder(&leads), "first {led}, then {leads}");
    ensure!(leads.ends_with(" 1"), "transitions: {leads}");
    second.stop()?;
    kubectl(cluster, "delete lease -n kube-system two-candidates").map(drop)
}

fn candidate(cluster: &Cluster, name: &str) -> Result<Process> {
    let kubeconfig = cluster.data_dir().join("pki/kube-controller-manager.kubeconfig");
    let mut command = cluster.host().command(binary("balsa")?);
    command.args(["controllers", "--leader-elect-resource-name=two-candidates", "--controllers=podgc"]);
    command.arg("--secure-port=0").arg("--kubeconfig").arg(kubeconfig);
    Process::start(&mut command, &cluster.scratch().join(format!("{name}.log")))
}
