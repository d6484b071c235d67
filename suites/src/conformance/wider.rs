//! Prepares a cluster for the specs beyond conformance: three zones, a default StorageClass, and the CSI sidecars.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use balsa_lab::cluster::init::ETC_DIR;
use balsa_lab::cluster::kube_cluster::KubeCluster;
use balsa_lab::process::run;
use balsa_lab::topology::{Role, Topology};
use balsa_lab::upstream;
use serde_json::json;

use super::suite::Suite;
use super::{images, root};

pub const WORKERS: u8 = 3;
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

/// Opens kube-proxy's ports, which are closed by default. The machines below `data` must not have started.
pub fn configure_workers(topology: &Topology, data: &Path) -> Result<()> {
    let config =
        b"---\nkind: KubeProxyConfiguration\nhealthzBindAddress: 0.0.0.0\nmetricsBindAddress: 127.0.0.1\n";
    let mut workers = topology.machines().into_iter().filter(|plan| plan.roles.contains(&Role::Nodeagent));
    workers.try_for_each(|plan| {
        root::write(&data.join(plan.name).join(ETC_DIR).join("config.yaml"), config, 0o644)
    })
}

pub fn prepare(suite: &Suite, cluster: &KubeCluster) -> Result<()> {
    for (zone, node) in cluster.kubectl_ok(&["get", "nodes", "-o=name"])?.lines().enumerate() {
        cluster.kubectl_ok(&["label", node, &format!("topology.kubernetes.io/zone=zone-{zone}")])?;
    }
    cluster.apply(include_str!("../../../examples/local-storage.yaml"))?;
    let mut missing = suite.image_names()?;
    missing.retain(|name| {
        images::lacks(name) && !SIDECARS.iter().any(|(program, _)| images::is_called(name, program))
    });
    cluster.apply(&include_str!("missing_images.yaml").replace("MISSING", &json!(missing).to_string()))
}
