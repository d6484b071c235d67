//! Connects the container runtime to the pod network and its CNI plugins.

pub mod upkeep;

use std::path::{Path, PathBuf};

use balsa_network::pod_network::cni::attachment::CACHE_DIR;
use balsa_network::pod_network::cni::folders::{Folders, cni_bin_dir};
use balsa_network::pod_network::{Error, Mode, file};
use tokio::fs;

use crate::config::{NodeConfig, RuntimeChoice};

const STOCK_CONF_DIR: &str = "/etc/cni/net.d";
const STOCK_BIN_DIR: &str = "/opt/cni/bin";
/// These two are in containerd's folder.
const LINKS_DIR: &str = "cni-plugins";
const RECORD_FILE: &str = "cni-folders.json";

pub fn network_config(config: &NodeConfig) -> balsa_network::Config {
    balsa_network::Config {
        args: config.services.clone(),
        node_name: config.node_name.clone(),
        node_ips: config.node_ips.clone(),
        cluster_dns: config.cluster_dns.clone(),
        cluster_domain: config.cluster_domain.clone(),
        resolv_conf: config.resolv_conf.clone(),
        proxy_client: config.proxy_client.clone(),
        cni: folders(config),
        wireguard_key_file: config.root_dir.join("wireguard.key"),
    }
}

/// The runtime of `config` with the folders that the flags choose. They are recorded for [`recalled`].
pub async fn runtime(config: &NodeConfig) -> Result<RuntimeChoice, Error> {
    let (folders, mut runtime) = (folders(config), config.runtime.clone());
    if let RuntimeChoice::Supervised(containerd) = &mut runtime {
        containerd.cni_conf_dir = folders.conf_dir;
        containerd.cni_bin_dir = folders.links_dir.unwrap_or_else(|| folders.bin_dirs[0].clone());
        let record = serde_json::json!(
            [&containerd.cni_conf_dir, &containerd.cni_bin_dir].map(|one| one.to_string_lossy())
        );
        file::replace(&containerd.folder.join(RECORD_FILE), &record.to_string(), 0o644).await?;
    }
    Ok(runtime)
}

/// `config` with the folders of the last start. `balsa down` has no flags, and containerd stops no pod without its plugins.
pub async fn recalled(config: &NodeConfig) -> NodeConfig {
    let mut config = config.clone();
    if let RuntimeChoice::Supervised(containerd) = &mut config.runtime
        && let Ok(record) = fs::read(containerd.folder.join(RECORD_FILE)).await
        && let Ok(folders) = serde_json::from_slice(&record)
    {
        (containerd.cni_conf_dir, containerd.cni_bin_dir) = folders;
    }
    config
}

fn folders(config: &NodeConfig) -> Folders {
    let flags = &config.services;
    let supervised = match &config.runtime {
        RuntimeChoice::Supervised(containerd) => Some(containerd),
        RuntimeChoice::Endpoint(_) => None,
    };
    let (conf_dir, mut bin_dirs) = match supervised.filter(|_| flags.network_mode() != Mode::External) {
        Some(containerd) => (containerd.cni_conf_dir.clone(), vec![containerd.cni_bin_dir.clone()]),
        None => (STOCK_CONF_DIR.into(), vec![STOCK_BIN_DIR.into(), cni_bin_dir().into()]),
    };
    if !flags.cni_bin_dir.is_empty() {
        bin_dirs = flags.cni_bin_dir.iter().map(|folder| absolute(folder)).collect();
    }
    bin_dirs.dedup();
    Folders {
        conf_dir: flags.cni_conf_dir.as_deref().map_or(conf_dir, absolute),
        links_dir: supervised
            .filter(|_| bin_dirs.len() > 1)
            .map(|containerd| containerd.folder.join(LINKS_DIR)),
        bin_dirs,
        state_dir: config.root_dir.join("pod-addresses"),
        cache_dir: CACHE_DIR.into(),
    }
}

fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}
