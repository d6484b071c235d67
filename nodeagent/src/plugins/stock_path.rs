//! Leads the socket folders that plugins expect below `/var/lib/kubelet` to this agent's own.
//!
//! Only the mounts of this node's pods change, so the folders of another kubelet on the machine are never touched.

use std::path::{Path, PathBuf};

use k8s_openapi::api::core::v1::Pod;

use super::registry;
use crate::pod::facts;

const STOCK_ROOT: &str = "/var/lib/kubelet";
pub const DEVICE_PLUGINS: &str = "device-plugins";
pub const POD_RESOURCES: &str = "pod-resources";

/// Where a path that a plugin has named is on this machine.
pub fn resolve(root_dir: &Path, path: &Path) -> PathBuf {
    let is_ours = |rest: &&Path| {
        [DEVICE_PLUGINS, POD_RESOURCES, registry::FOLDER].iter().any(|name| rest.starts_with(name))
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

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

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
