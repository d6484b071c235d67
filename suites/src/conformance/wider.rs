//! Prepares a cluster for the specs beyond conformance: three zones, a default StorageClass, and the CSI sidecars.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use balsa_lab::cluster::init::{BALSA_DIR, ETC_DIR};
use balsa_lab::cluster::kube_cluster::KubeCluster;
use balsa_lab::process::run;
use balsa_lab::topology::{Role, Topology};
use balsa_lab::{Network, eventually, upstream};
use serde_json::json;

use super::suite::Suite;
use super::{images, root};

/// The specs of traffic distribution need two nodes in each zone.
pub const WORKERS: u8 = 6;
const ZONES: usize = 3;
const TEST_HANDLER: &str = r#"version = 2
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.test-handler]
runtime_type = "io.containerd.runc.v2"
"#;
/// The name of each sidecar's program and image, and its Go module.
const SIDECARS: [(&str, &str); 3] = [
    ("csi-attacher", "external-attacher/v4"),
    ("csi-provisioner", "external-provisioner/v6"),
    ("csi-resizer", "external-resizer/v2"),
];

/// Builds the sidecars, and returns their image archives, which are below `folder`.
pub fn sidecar_images(suite: &Suite, folder: &Path) -> Result<Vec<PathBuf>> {
    let names = suite.image_names()?;
    for (program, module) in SIDECARS {
        let mut go = upstream::compiler("build", &suite.program(program))?;
        go.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/csi-sidecars"));
        run(go.arg(format!("github.com/kubernetes-csi/{module}/cmd/{program}")))?;
        let name = names
            .iter()
            .find(|name| images::is_called(name, program))
            .with_context(|| format!("the suite lists no image {program}"))?;
        let image = json!({ "name": name, "user": "", "entrypoint": ["/sidecar"] });
        root::write(&folder.join(program).join("image.json"), image.to_string().as_bytes(), 0o644)?;
        root::write(
            &folder.join(program).join("root/sidecar"),
            &std::fs::read(suite.program(program))?,
            0o755,
        )?;
    }
    images::pack_folders(folder)
}

/// Opens the ports of metrics and of kube-proxy, which are closed by default. The machines below `data` must not have started.
pub fn configure(topology: &Topology, data: &Path, is_dual_stack: bool) -> Result<()> {
    let ranges = if is_dual_stack { "cluster-cidr: 10.244.0.0/16,fd00:10:244::/56\n" } else { "" };
    let config = format!("{ranges}expose-metrics: true\n");
    root::write(&data.join("m1").join(ETC_DIR).join("config.yaml"), config.as_bytes(), 0o644)?;
    let config =
        b"---\nkind: KubeProxyConfiguration\nhealthzBindAddress: 0.0.0.0\nmetricsBindAddress: 127.0.0.1\n";
    let mut workers = topology.machines().into_iter().filter(|plan| plan.roles.contains(&Role::Nodeagent));
    workers.try_for_each(|plan| {
        let runtime = data.join(&plan.name).join(BALSA_DIR).join("node/runtime");
        root::write(&runtime.join("conf.d/test-handler.toml"), TEST_HANDLER.as_bytes(), 0o644)?;
        root::write(&data.join(plan.name).join(ETC_DIR).join("config.yaml"), config, 0o644)
    })
}

pub fn prepare(suite: &Suite, cluster: &KubeCluster) -> Result<()> {
    for (index, node) in cluster.kubectl_ok(&["get", "nodes", "-o=name"])?.lines().enumerate() {
        cluster.kubectl_ok(&[
            "label",
            node,
            &format!("topology.kubernetes.io/zone=zone-{}", index % ZONES),
        ])?;
    }
    // Specs look for the handler in containerd's usual folder. Each machine has its own mounts.
    for (machine, _) in cluster
        .machines()
        .iter()
        .zip(cluster.plans())
        .filter(|(_, plan)| plan.roles.contains(&Role::Nodeagent))
    {
        run(machine.command("mount")?.args([
            "--bind",
            "/var/lib/balsa/node/runtime/containerd",
            "/etc/containerd",
        ]))?;
        // They find the node agent's mount namespace with `pidof kubelet`. This process shares it, and ends with the machine.
        run(machine
            .command("bash")?
            .args(["-c", "(exec -a kubelet sleep infinity) </dev/null &>/dev/null &"]))?;
    }
    move_clients_away(cluster)?;
    cluster.apply(include_str!("../../../examples/local-storage.yaml"))?;
    let mut missing = suite.image_names()?;
    let image = missing
        .iter()
        .find(|name| images::is_called(name, "agnhost"))
        .context("the suite lists no agnhost")?;
    // Specs read these components' metrics through kubeadm's pods.
    for (name, port) in [("kube-controller-manager", 10257), ("kube-scheduler", 10259)] {
        let relay = format!("socat TCP-LISTEN:{port},fork TCP:{}:{port}", Network::address(1));
        let line = format!("-n kube-system run {name}-relay --image={image} --command -- {relay}");
        eventually("the relay is created", Duration::from_secs(60), || {
            cluster.kubectl_ok(&line.split(' ').collect::<Vec<_>>())
        })?;
    }
    missing.retain(|name| {
        images::lacks(name) && !SIDECARS.iter().any(|(program, _)| images::is_called(name, program))
    });
    cluster.apply(&include_str!("missing_images.yaml").replace("MISSING", &json!(missing).to_string()))
}

/// Specs take a client address in the nodes' /16 for a masqueraded one. So clients reach load balancers from another.
fn move_clients_away(cluster: &KubeCluster) -> Result<()> {
    let host = cluster.clients_host().context("the lab's clients have a host")?;
    ["address add 192.0.2.250/32 dev eth0", "route add 10.214.0.192/26 dev eth0 src 192.0.2.250"]
        .into_iter()
        .try_for_each(|line| run(host.command("ip").args(line.split(' '))))
}
