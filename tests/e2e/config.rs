//! `balsa up --config` with the file that kubeadm prints: it starts, and its fields act.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, ensure};
use balsa_client::{Client, ClientConfig};
use balsa_lab::{Cluster, eventually};
use balsa_nodeagent::rotation::Rotation;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Node;
use nix::mount::{MntFlags, MsFlags, mount, umount2};

use super::clients::block_on;
use super::kubectl::{PATIENCE, shows_start};
use super::output::stdout_of;

const EVICTION: &str =
    "evictionHard: {nodefs.available: 60Mi, imagefs.available: 1%}\nevictionPressureTransitionPeriod: 1s";

/// A file system of 100 MiB.
pub struct SmallDisk(pub PathBuf);

impl Drop for SmallDisk {
    fn drop(&mut self) {
        umount2(&self.0, MntFlags::MNT_DETACH).ok();
    }
}

pub fn kubeadms_file_starts_and_acts() -> Result<()> {
    let folder = tempfile::tempdir_in("/tmp")?;
    let (file, manifests) = (folder.path().join("kubeadm.yaml"), folder.path().join("manifests"));
    let text = include_str!("../../src/machine/up/config/kubeadm-defaults.yaml")
        .replace("evictionPressureTransitionPeriod: 0s", EVICTION)
        .replace("/etc/kubernetes/manifests", &manifests.to_string_lossy())
        .replace("mode: \"\"", "mode: ipvs");
    std::fs::write(&file, format!("\u{feff}{}", text.replace('\n', "\r\n")))?;
    // The disk is declared first, so that it is unmounted after the cluster has stopped.
    let disk = SmallDisk(folder.path().join("disk"));
    let mut cluster = Cluster::prepare(&["--config", &file.to_string_lossy()])?;
    move_node_to(&cluster, &disk.0)?;
    cluster.resume()?;

    let has_ipvs = cluster.host().command("ipvsadm").arg("-Ln").output()?.status.success();
    ensure!(
        cluster.process().log().matches("proxy mode ipvs is not available").count() == usize::from(!has_ipvs),
        "one line must tell if the mode is missing"
    );
    ensure!(manifests.is_dir(), "staticPodPath is not watched");
    let ask = ["wget", "-Yoff", "-qO-", "http://127.0.0.1:10248/healthz"];
    ensure!(stdout_of(cluster.host().command("busybox").args(ask))? == "ok");
    certificate_rotates(&cluster)?;
    only_the_pod_that_fills_the_disk_is_evicted(&cluster)
}

/// `balsa down --wipe` says that it leaves the link; it goes with the temporary folder.
pub fn move_node_to(cluster: &Cluster, disk: &Path) -> Result<()> {
    std::fs::create_dir(disk)?;
    mount(Some("none"), disk, Some("tmpfs"), MsFlags::empty(), Some("size=100m"))?;
    let node = cluster.data_dir().join("node");
    std::fs::remove_dir_all(&node)?;
    std::os::unix::fs::symlink(disk, &node)?;
    balsa_lab::single_node::make_busybox_image(&node.join("runtime/images"))
}

fn only_the_pod_that_fills_the_disk_is_evicted(cluster: &Cluster) -> Result<()> {
    let shows = |object, path, start| shows_start(cluster, object, path, start).map(drop);
    let manifest = cluster.scratch().join("pod.yaml");
    for (name, mebibytes) in [("modest", 1), ("wasteful", 50)] {
        let pod = format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: {name}}}\nspec: {{terminationGracePeriodSeconds: 3600, \
             volumes: [{{name: v, emptyDir: {{}}}}], containers: [{{name: main, image: 'balsa.local/busybox:1', \
             volumeMounts: [{{name: v, mountPath: /v}}], \
             command: [sh, -c, 'dd if=/dev/zero of=/v/file bs=1M count={mebibytes}; sleep 3600']}}]}}"
        );
        std::fs::write(&manifest, pod)?;
        let create = ["create", "--validate=false", "-f", &manifest.to_string_lossy()];
        eventually("the pod is accepted", PATIENCE, || cluster.kubectl_ok(&create))?;
        shows("pod/modest", "{.status.phase}", "Running")?;
    }
    let evicted = "Failed Evicted The node was low on resource: ephemeral-storage. Threshold quantity: 60Mi";
    shows("pod/wasteful", "{.status.phase} {.status.reason} {.status.message}", evicted)?;
    cluster.kubectl_until("the pressure is told", PATIENCE, &["get", "events"], |it| {
        it.contains("NodeHasDiskPressure")
    })?;
    shows("node/node-1", "{.status.conditions[?(@.type=='DiskPressure')].status}", "False")?;
    shows("pod/modest", "{.status.phase}", "Running")
}

/// Rotates a copy of the node's kubeconfig, as an agent that runs alone does.
fn certificate_rotates(cluster: &Cluster) -> Result<()> {
    let role = "--clusterrole=system:certificates.k8s.io:certificatesigningrequests:selfnodeclient";
    cluster.kubectl_ok(&["create", "clusterrolebinding", "rotation", "--group=system:nodes", role])?;
    let kubeconfig = cluster.data_dir().join("pki/copy.kubeconfig");
    std::fs::copy(kubeconfig.with_file_name("kubelet.kubeconfig"), &kubeconfig)?;
    let rotation =
        Rotation { kubeconfig, cert_dir: cluster.scratch().join("rotated"), node_name: "node-1".to_owned() };
    let current = || std::fs::read(rotation.cert_dir.join("kubelet-client-current.pem")).ok();
    let rotate = async {
        for (days, is_due) in [(240, false), (250, true), (240, false), (250, true)] {
            let before = current();
            tokio::time::timeout(
                PATIENCE,
                rotation.renew_if_due(Timestamp::now() + Duration::from_hours(24 * days)),
            )
            .await??;
            ensure!((current() != before) == is_due, "after {days} days, renewed should be {is_due}");
        }
        Client::new(ClientConfig::from_kubeconfig(&rotation.kubeconfig, "test")?)?
            .get::<Node>("", "node-1")
            .await?;
        Ok(())
    };
    cluster.host().run_inside(|| block_on(rotate))?
}
