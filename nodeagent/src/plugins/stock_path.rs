//! Leads the socket folders that plugins expect below `/var/lib/kubelet` to this agent's own.
//!
//! Only the mounts of this node's pods change, so the folders of another kubelet on the machine are never touched.

use std::path::{Path, PathBuf};

use balsa_wire::cri::Mount;
use k8s_openapi::api::core::v1::Pod;

use super::registry;
use crate::pod::facts;

const STOCK_ROOT: &str = "/var/lib/kubelet";
const STOCK_SOCKET: &str = "/run/containerd/containerd.sock";
pub const DEVICE_PLUGINS: &str = "device-plugins";
pub const POD_RESOURCES: &str = "pod-resources";
pub const PODS_API: &str = "pods-api";

/// Where a path that a plugin has named is on this machine.
pub fn resolve(root_dir: &Path, path: &Path) -> PathBuf {
    let is_ours = |rest: &&Path| {
        [DEVICE_PLUGINS, POD_RESOURCES, PODS_API, registry::FOLDER].iter().any(|name| rest.starts_with(name))
    };
    path.strip_prefix(STOCK_ROOT)
        .ok()
        .filter(is_ours)
        .map_or_else(|| path.to_owned(), |rest| root_dir.join(rest))
}

/// The source of a hostPath volume. A CSI driver that looks for pods below the stock root must not register here:
/// it would mount their volumes where they cannot see them.
pub fn of_volume(root_dir: &Path, pod: &Pod, path: &str) -> String {
    let stock = Path::new(STOCK_ROOT);
    let mut sources =
        facts::spec(pod).volumes.iter().flatten().filter_map(|volume| volume.host_path.as_ref());
    let mounts_pods = sources.any(|source| [stock, &stock.join("pods")].contains(&Path::new(&source.path)));
    if mounts_pods && Path::new(path).starts_with(stock.join(registry::FOLDER)) {
        return path.to_owned();
    }
    resolve(root_dir, Path::new(path)).display().to_string()
}

/// Whether `/var/lib/kubelet` is a link to this agent's root, which makes it the node that manifests mean.
async fn is_linked(root_dir: &Path) -> bool {
    tokio::fs::read_link(STOCK_ROOT).await.is_ok_and(|target| target == root_dir)
}

/// The socket of the managed containerd, if `path` is containerd's usual one. The system's containerd knows no pods.
pub async fn runtime_socket(root_dir: &Path, path: &str) -> Option<String> {
    if path.strip_prefix("/var").unwrap_or(path) != STOCK_SOCKET || !is_linked(root_dir).await {
        return None;
    }
    let own = root_dir.join("runtime/containerd/containerd.sock");
    tokio::net::UnixStream::connect(&own).await.is_ok().then(|| own.display().to_string())
}

/// Repeats a container's mounts of the kubelet's volume folders at their real paths. The agent sends those to CSI
/// drivers, and the host's link does not exist in a container.
pub async fn add_real_paths(root_dir: &Path, mounts: &mut Vec<Mount>) {
    let twins = twins(root_dir, mounts);
    if !twins.is_empty() && is_linked(root_dir).await {
        mounts.extend(twins);
    }
}

fn twins(root_dir: &Path, mounts: &[Mount]) -> Vec<Mount> {
    let mut twins = Vec::<Mount>::new();
    for mount in mounts.iter().filter(|mount| Path::new(&mount.host_path) == Path::new(&mount.container_path))
    {
        let Ok(rest) = Path::new(&mount.host_path).strip_prefix(STOCK_ROOT) else { continue };
        for folder in ["pods", "plugins"].map(Path::new) {
            let part = if rest == Path::new("") { folder } else { rest };
            let real = root_dir.join(part);
            let is_taken = mounts.iter().chain(&twins).any(|other| Path::new(&other.container_path) == real);
            if part.starts_with(folder) && !is_taken {
                let real = real.display().to_string();
                twins.push(Mount { container_path: real.clone(), host_path: real, ..mount.clone() });
            }
        }
    }
    twins
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn a_container_gets_only_what_it_mounts_at_the_real_path_too() {
        for (path, real) in [
            ("", "/node/pods /node/plugins"),
            ("/pods/", "/node/pods"),
            ("/plugins/kubernetes.io/csi", "/node/plugins/kubernetes.io/csi"),
            ("/plugins_registry", ""),
            ("-2/pods", ""),
        ] {
            let path = format!("{STOCK_ROOT}{path}");
            let mount =
                Mount { host_path: path.clone(), container_path: path, readonly: true, ..Mount::default() };
            let twins = twins(Path::new("/node"), &[mount]);
            assert!(twins.iter().all(|twin| twin.readonly));
            assert_eq!(twins.into_iter().map(|twin| twin.container_path).collect::<Vec<_>>().join(" "), real);
        }
    }

    #[test]
    fn only_the_socket_folders_are_led_here() {
        for (path, beside, source) in [
            ("device-plugins/", "pods", "/node/device-plugins"),
            ("pod-resources/kubelet.sock", "x", "/node/pod-resources/kubelet.sock"),
            ("plugins_registry", "plugins", "/node/plugins_registry"),
            ("plugins_registry", "pods/", "/var/lib/kubelet/plugins_registry"),
            ("plugins_registry", "", "/var/lib/kubelet/plugins_registry"),
            ("device-plugins-2", "x", "/var/lib/kubelet/device-plugins-2"),
        ] {
            let volume = json!({ "hostPath": { "path": format!("{STOCK_ROOT}/{beside}") } });
            let pod = from_value(json!({ "spec": { "volumes": [volume] } })).unwrap();
            assert_eq!(of_volume(Path::new("/node"), &pod, &format!("{STOCK_ROOT}/{path}")), source);
        }
    }
}
