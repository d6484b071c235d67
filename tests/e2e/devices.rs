//! The static CPU and memory policies reach the kernel, and a plugin's manifest finds the agent's socket.

use anyhow::{Result, ensure};
use balsa_lab::Cluster;
use serde_json::json;

use super::kubectl::{RUNNING, create_pod, kubectl};

const CONFIG: &str = "
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cpuManagerPolicy: static
reservedSystemCPUs: '0'
memoryManagerPolicy: Static
reservedMemory: [{numaNode: 0, limits: {memory: 100Mi}}]
topologyManagerPolicy: single-numa-node
";
const CPUS: &str = "awk '/Cpus_allowed_list/ { print $2 }' /proc/1/status";

/// Needs two CPUs.
pub fn exclusive_cpus_leave_the_shared_pool() -> Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, CONFIG)?;
    let cluster = Cluster::start(&["--config", &file.path().to_string_lossy()])?;
    let shell = |pod, line, is_expected: &dyn Fn(&str) -> bool| {
        cluster
            .kubectl_until(line, RUNNING, &["exec", pod, "--", "sh", "-c", line], |shown| is_expected(shown))
    };
    create(&cluster, "shared", json!({}))?;
    shell("shared", "ls /plugins", &|shown| shown.trim() == "kubelet.sock")?;
    let all = shell("shared", CPUS, &|shown| !shown.is_empty())?;
    create(&cluster, "pinned", json!({ "cpu": "1", "memory": "64Mi" }))?;
    let own = shell("pinned", CPUS, &|shown| !shown.is_empty())?;
    ensure!(own.trim().parse().is_ok_and(|cpu: u16| cpu != 0), "the pinned pod has the CPUs {own}");
    shell("shared", CPUS, &|shown| !shown.is_empty() && shown != all)?;
    kubectl(&cluster, "delete pod pinned")?;
    shell("shared", CPUS, &|shown| shown == all).map(drop)
}

fn create(cluster: &Cluster, name: &str, limits: serde_json::Value) -> Result<()> {
    // With this type a broken agent cannot create the folder on the machine.
    let folder = json!({ "path": "/var/lib/kubelet/device-plugins", "type": "Directory" });
    let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": name }, "spec": {
        "volumes": [{ "name": "plugins", "hostPath": folder }],
        "containers": [{
            "name": "main", "image": "balsa.local/busybox:1", "resources": { "limits": limits },
            "command": ["sh", "-c", "trap 'exit 0' TERM; sleep 1000 & wait"],
            "volumeMounts": [{ "name": "plugins", "mountPath": "/plugins", "readOnly": true }],
        }],
    } });
    create_pod(cluster, &pod)
}
