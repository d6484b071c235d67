//! The `config.toml` of the supervised containerd: our settings, with the operator's files of `conf.d` merged over them.
//!
//! One file serves containerd 1.6, 1.7 and 2.x, so the package may be upgraded while the agent runs: all of them read
//! version 2 of the format and skip keys that they do not know. Version 3 is written only if the operator's files use it.
//! containerd's own `imports` is of no use here, because before 2.0 an imported file replaces a plugin's whole table.

use std::io;

use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::additions::{self, merge};
use super::carried::PAUSE_IMAGE;
use super::containerd::{Config, Error};
use super::{handlers, registries};
use crate::cgroup;

const CRI: &str = "io.containerd.grpc.v1.cri";
/// Version 3 moves most of [`CRI`] into these two.
const CRI_IMAGES: &str = "io.containerd.cri.v1.images";
const CRI_RUNTIME: &str = "io.containerd.cri.v1.runtime";

/// Plugins of containerd that the CRI service does not use: other snapshotters want their own kernel modules and
/// only fill the log, and the restart monitor would compete with us.
const DISABLED_PLUGINS: [&str; 8] = [
    "io.containerd.snapshotter.v1.aufs",
    "io.containerd.snapshotter.v1.btrfs",
    "io.containerd.snapshotter.v1.devmapper",
    "io.containerd.snapshotter.v1.zfs",
    "io.containerd.internal.v1.opt",
    "io.containerd.internal.v1.restart",
    "io.containerd.internal.v1.tracing",
    "io.containerd.monitor.container.v1.restart",
];

pub fn text(config: &Config, snapshotter: &str, additions: &Value) -> Result<String, Error> {
    let folder = additions::folder(config);
    let mut all = own(config, snapshotter, additions["version"].as_u64().unwrap_or(2));
    merge(&mut all, additions.clone());
    let head = format!(
        "# Written by balsa at every start. Put your own settings into {folder:?}.\n{}",
        proxy_line()
    );
    let body = toml::to_string(&all).map_err(io::Error::other);
    Ok(format!("{head}\n{}", body.map_err(|source| Error::Addition { path: folder, source })?))
}

/// containerd inherits these variables. When they change, so does its file, and a running containerd is replaced.
fn proxy_line() -> String {
    let names = ["HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy"];
    format!("# Proxy variables: {:.12x}", Sha256::digest(format!("{:?}", names.map(std::env::var_os))))
}

fn own(config: &Config, snapshotter: &str, version: u64) -> Value {
    let below = |name: &str| config.folder.join(name).display().to_string();
    let mut plugins = json!({
        CRI: { "stream_server_address": "127.0.0.1", "stream_server_port": "0" },
        // The transfer service of 2.1 unpacks only for overlayfs and may read only one folder of registry hosts.
        CRI_IMAGES: { "use_local_image_pull": true },
        // The default path may belong to another containerd on this machine.
        "io.containerd.nri.v1.nri": { "socket_path": below("nri.sock") },
    });
    let registry = json!({ "config_path": registries::config_path(config) });
    let (runtime_plugin, images) = if version == 2 {
        let containerd = json!({ "snapshotter": snapshotter });
        (
            CRI,
            json!({ CRI: { "sandbox_image": PAUSE_IMAGE, "registry": registry, "containerd": containerd } }),
        )
    } else {
        let pinned = json!({ "sandbox": PAUSE_IMAGE });
        let images = json!({ "pinned_images": pinned, "registry": registry, "snapshotter": snapshotter });
        (CRI_RUNTIME, json!({ CRI_IMAGES: images }))
    };
    merge(&mut plugins, images);
    merge(&mut plugins[runtime_plugin], runtime(config));
    json!({
        "version": version,
        "root": below("root"),
        "state": below("state"),
        "disabled_plugins": DISABLED_PLUGINS,
        "grpc": { "address": config.socket().to_string_lossy() },
        "plugins": plugins,
    })
}

fn runtime(config: &Config) -> Value {
    json!({
        "restrict_oom_score_adj": true,
        "disable_cgroup": !cgroup::Hierarchy::detect().is_writable(),
        "enable_cdi": true,
        "cni": {
            "bin_dir": config.cni_bin_dir.to_string_lossy(),
            "conf_dir": config.cni_conf_dir.to_string_lossy(),
            // Saves one run of a plugin for each pod.
            "use_internal_loopback": true,
        },
        "containerd": {
            "default_runtime_name": "runc",
            "runtimes": handlers::installed(&handlers::search_path(), config.cgroup_driver),
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(additions: &[&str]) -> Result<Value, Error> {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("conf.d")).unwrap();
        for (number, addition) in additions.iter().enumerate() {
            std::fs::write(folder.path().join(format!("conf.d/{number}.toml")), addition).unwrap();
        }
        let config = Config::under(folder.path());
        Ok(toml::from_str(&text(&config, "native", &additions::read(&config)?)?).unwrap())
    }

    #[test]
    fn additions_of_either_version_keep_our_settings_and_the_last_one_wins() {
        for (version, plugin) in [(2, CRI), (3, CRI_RUNTIME)] {
            let file = |kind| {
                format!(
                    "version = {version}\n[plugins.'{plugin}'.containerd.runtimes.mine]\nruntime_type = '{kind}'"
                )
            };
            let all = with(&[&file("first"), &file("last")]).unwrap();
            let runtimes = &all["plugins"][plugin]["containerd"]["runtimes"];
            assert_eq!(all["version"], version);
            assert_eq!(runtimes["mine"]["runtime_type"], "last");
            assert_eq!(runtimes["runc"]["runtime_type"], "io.containerd.runc.v2");
        }
    }

    #[test]
    fn only_a_missing_folder_counts_as_empty() {
        let folder = tempfile::tempdir().unwrap();
        let config = Config::under(folder.path());
        assert!(additions::files(&config).unwrap().is_empty());
        std::os::unix::fs::symlink("unmounted", folder.path().join("conf.d")).unwrap();
        assert!(additions::files(&config).is_err());
        std::fs::write(folder.path().join("unmounted"), "").unwrap();
        assert!(additions::files(&config).is_err());
    }

    #[test]
    fn a_bad_addition_is_named_with_its_cause() {
        for (addition, cause) in [
            ("[debug]", "must begin with `version = 2`"),
            ("version = 3", "the files before it have version 2"),
            ("version = 2\ngrpc.address = '/x'", "sets `grpc.address`"),
            ("version = 2\n[", "line 2"),
        ] {
            let Err(Error::Addition { path, source }) = with(&["version = 2", addition]) else {
                panic!("{addition}")
            };
            assert!(path.ends_with("1.toml") && source.to_string().contains(cause), "{source}");
        }
    }
}
