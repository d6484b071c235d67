//! A node refuses pods that do not fit, takes back the share of a pod that has ended, and resizes containers in place.

use anyhow::{Context, Result, ensure};
use balsa_lab::Cluster;
use serde_json::{Value, json};

use super::kubectl::{RUNNING, create_pod, get, kubectl, sh, shows};
use super::output::says;

const PHASE: &str = "{.status.phase}{.status.reason}";
pub const MEMORY_LIMIT: &str =
    "cat /sys/fs/cgroup/memory.max || cat /sys/fs/cgroup/memory/memory.limit_in_bytes";

pub fn pods_that_do_not_fit_are_refused(cluster: &mut Cluster) -> Result<()> {
    let port = json!({ "ports": [{ "containerPort": 80, "hostPort": 21017 }] });
    start(cluster, "first", port.clone(), "Running")?;
    start(cluster, "second", port.clone(), "FailedNodePorts")?;
    start(cluster, "greedy", json!({ "resources": { "requests": { "cpu": "9999" } } }), "FailedOutOfcpu")?;
    let uid = get(cluster, "pod first", "{.metadata.uid}")?;
    let token = cluster.data_dir().join(format!("node/pods/{uid}/volumes/kubernetes.io~projected"));
    ensure!(token.exists(), "{} is missing", token.display());
    cluster.kubectl_ok(&["patch", "pod", "first", "-p", r#"{"spec":{"activeDeadlineSeconds":1}}"#])?;
    shows(cluster, "pod first", PHASE, "FailedDeadlineExceeded")?;
    start(cluster, "third", port, "Running")?;
    cluster
        .kubectl_until("an ended pod's volumes go", RUNNING, &["get", "pod", "first"], |_| !token.exists())?;
    kubectl(cluster, "delete pod first second greedy third").map(drop)
}

pub fn containers_are_resized_in_place(cluster: &mut Cluster) -> Result<()> {
    let sized = |cpu, memory| {
        let amounts = json!({ "cpu": cpu, "memory": memory });
        let policy = json!([{ "resourceName": "cpu", "restartPolicy": "RestartContainer" }]);
        json!({ "name": "main", "resizePolicy": policy, "resources": { "requests": amounts, "limits": amounts } })
    };
    start(cluster, "elastic", sized("300m", "40Mi"), "Running")?;
    let shown = "{.status.conditions[?(@.type=='PodResizePending')].reason}\
        {.status.conditions[?(@.type=='PodResizeInProgress')].type}\
        {range .status.containerStatuses[*]} {.allocatedResources.cpu} {.resources.limits.memory} {.restartCount} {.ready}{end}";
    let steps = [
        ("300m", "80Mi", " 300m 80Mi 0 true", 80),
        ("400m", "60Mi", " 400m 60Mi 1 true", 60),
        ("400m", "30Mi", " 400m 30Mi 1 true", 30),
    ];
    for (cpu, memory, status, mebibytes) in steps {
        resize(cluster, "elastic", "/spec/containers/0/resources", sized(cpu, memory)["resources"].take())?;
        shows(cluster, "pod elastic", shown, status)?;
        let limit = sh(cluster, "elastic", MEMORY_LIMIT)?;
        ensure!(limit.trim().parse() == Ok(mebibytes << 20), "the kernel has {limit} for {memory}");
    }
    let huge = sized("400m", "99Ti")["resources"].take();
    let refusal = resize(cluster, "elastic", "/spec/containers/0/resources", huge).err();
    let refusal = format!("{:#}", refusal.context("a resize beyond the node was accepted")?);
    says(&refusal, "enough allocatable resources")?;
    kubectl(cluster, "delete pod elastic").map(drop)
}

/// Debian's kubectl has no --subresource.
pub fn resize(cluster: &Cluster, name: &str, pointer: &str, value: Value) -> Result<()> {
    let mut pod: Value = serde_json::from_str(&cluster.kubectl_ok(&["get", "pod", name, "-o", "json"])?)?;
    pod["metadata"]["resourceVersion"].take();
    *pod.pointer_mut(pointer).context("the pod lacks the field")? = value;
    let file = cluster.scratch().join("resized.json");
    std::fs::write(&file, pod.to_string())?;
    let path = format!("/api/v1/namespaces/default/pods/{name}/resize");
    cluster.kubectl_ok(&["replace", "--raw", &path, "-f", &file.to_string_lossy()]).map(drop)
}

/// The pod names its node, so that the scheduler does not protect it.
fn start(cluster: &Cluster, name: &str, mut container: Value, outcome: &str) -> Result<()> {
    let node = get(cluster, "nodes", "{.items[0].metadata.name}")?;
    container["name"] = json!("main");
    container["image"] = json!("balsa.local/busybox:1");
    container["command"] = json!(["sh", "-c", "trap 'exit 0' TERM; sleep 1000 & wait"]);
    let spec = json!({ "nodeName": node, "restartPolicy": "OnFailure", "containers": [container] });
    let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": name }, "spec": spec });
    create_pod(cluster, &pod)?;
    shows(cluster, &format!("pod {name}"), PHASE, outcome)
}
