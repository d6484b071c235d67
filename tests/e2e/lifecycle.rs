//! What a cluster does by itself: restarts, replaces, collects.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_lab::Cluster;

use super::hello::{EXAMPLE, apply_hello, first_pod};
use super::kubectl::{get, kubectl, shows, until_gone};
use super::output::says;

pub fn killed_container_restarts(cluster: &mut Cluster) -> Result<()> {
    apply_hello(cluster)?;
    let pod = first_pod(cluster)?;
    let restarts = "{.status.containerStatuses[0].restartCount} {.status.containerStatuses[0].ready}";
    for count in 1..=2 {
        // The exec dies with the container, so how it ends says nothing.
        cluster.kubectl(&["exec", &pod, "--", "kill", "1"]).output().context("run kubectl exec")?;
        shows(cluster, &format!("pod {pod}"), restarts, &format!("{count} true"))?;
    }
    // The second restart of a container that keeps dying waits; the waiting shows.
    let events =
        get(cluster, &format!("events --field-selector involvedObject.name={pod}"), "{.items[*].reason}")?;
    ensure!(events.contains("BackOff"), "events of the pod: {events}");
    let previous = cluster.kubectl_ok(&["logs", "--previous", &pod])?;
    ensure!(previous.contains("serving"), "logs --previous: {previous}");
    Ok(())
}

pub fn deleted_pod_is_replaced(cluster: &mut Cluster) -> Result<()> {
    apply_hello(cluster)?;
    let pod = first_pod(cluster)?;
    let deleted = cluster.kubectl_ok(&["delete", "pod", &pod])?;
    ensure!(deleted.contains(&format!("pod \"{pod}\" deleted")), "kubectl delete printed: {deleted}");
    shows(cluster, "deployment hello", "{.status.readyReplicas}", "3")?;
    let names = kubectl(cluster, "get pods -l app=hello -o name")?;
    ensure!(names.lines().count() == 3 && !names.contains(&pod), "pods after the replacement:\n{names}");
    Ok(())
}

pub fn deleted_deployment_takes_all(cluster: &mut Cluster) -> Result<()> {
    apply_hello(cluster)?;
    kubectl(cluster, "delete deployment hello --cascade=foreground --timeout=60s")?;
    let left = kubectl(cluster, "get replicasets,pods -l app=hello -o name")?;
    ensure!(left.is_empty(), "foreground deletion returned before its dependents were gone:\n{left}");
    apply_hello(cluster)?;
    kubectl(cluster, "delete deployment hello")?;
    until_gone(cluster, "replicasets,pods,endpointslices -l app=hello")?;
    cluster.kubectl_ok(&["delete", "-f", EXAMPLE, "--ignore-not-found"]).map(drop)
}

pub fn deleted_namespace_goes(cluster: &mut Cluster) -> Result<()> {
    kubectl(cluster, "create namespace short")?;
    shows(cluster, "serviceaccount default -n short", "{.metadata.name}", "default")?;
    kubectl(cluster, "create deployment busy -n short --image=balsa.local/busybox:1 -- sleep 1000")?;
    kubectl(cluster, "create configmap data -n short --from-literal=a=b")?;
    kubectl(cluster, "wait -n short --for=condition=Available deployment/busy --timeout=60s")?;
    kubectl(cluster, "delete namespace short --timeout=90s")?;
    let refused = cluster.kubectl_fails(&["get", "namespace", "short"])?;
    says(&refused, "namespaces \"short\" not found")?;
    let left = kubectl(cluster, "get all,configmaps -n short -o name")?;
    ensure!(left.is_empty(), "left in the namespace:\n{left}");
    cluster
        .kubectl_until(
            "no container of it runs",
            Duration::from_secs(20),
            &["get", "pods", "-A", "-o", "name"],
            |output| !output.contains("busy"),
        )
        .map(drop)
}
