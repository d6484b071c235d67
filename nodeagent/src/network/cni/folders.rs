//! Where CNI configuration and plugins are, for the agent and for the containerd that it supervises.
//!
//! containerd before 2.1 searches one folder for plugins. Flannel puts its plugin into `/opt/cni/bin` and calls Debian's
//! in `/usr/lib/cni`. For several folders, containerd therefore gets one of ours, with links to the plugins of all.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use futures::StreamExt;
use inotify::{Inotify, WatchMask};
use tokio::fs;
use tracing::warn;

use super::attachment::CACHE_DIR;
use crate::config::{Config, RuntimeChoice};
use crate::network::{Error, Mode, file, limits};
use crate::runtime::containerd::cni_bin_dir;

const STOCK_CONF_DIR: &str = "/etc/cni/net.d";
const STOCK_BIN_DIR: &str = "/opt/cni/bin";
/// These two are in containerd's folder.
const LINKS_DIR: &str = "cni-plugins";
const RECORD_FILE: &str = "cni-folders.json";

#[derive(Clone)]
pub struct Folders {
    pub conf_dir: PathBuf,
    /// The first that has a plugin wins.
    pub bin_dirs: Vec<PathBuf>,
    /// Holds the leases of our own network.
    pub state_dir: PathBuf,
    pub cache_dir: PathBuf,
    /// The folder of links, if containerd needs one.
    pub links_dir: Option<PathBuf>,
}

impl Folders {
    pub fn of(config: &Config) -> Self {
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
        Self {
            conf_dir: flags.cni_conf_dir.as_deref().map_or(conf_dir, absolute),
            links_dir: supervised
                .filter(|_| bin_dirs.len() > 1)
                .map(|containerd| containerd.folder.join(LINKS_DIR)),
            bin_dirs,
            state_dir: config.root_dir.join("pod-addresses"),
            cache_dir: CACHE_DIR.into(),
        }
    }

    /// Keeps the folder of links current. Returns at once if there is none.
    pub async fn keep_links(self) {
        let Some(links_dir) = &self.links_dir else { return };
        loop {
            if let Err(error) = self.link_until_change(links_dir).await {
                warn!(%error, folders = ?self.bin_dirs, "cannot link the CNI plugins for containerd; tried again");
                tokio::time::sleep(limits::RETRY).await;
            }
            tokio::time::sleep(limits::SYNC_PAUSE).await;
        }
    }

    /// The watches are made anew each time, because an installer may replace a whole folder.
    async fn link_until_change(&self, links_dir: &Path) -> io::Result<()> {
        let mut changes = Inotify::init()?.into_event_stream([0; 1024])?;
        let mut wanted = BTreeMap::new();
        for folder in self.bin_dirs.iter().rev() {
            fs::create_dir_all(folder).await?;
            changes.watches().add(
                folder,
                WatchMask::CREATE | WatchMask::DELETE | WatchMask::MOVE | WatchMask::MOVE_SELF,
            )?;
            wanted.extend(file::list(folder).await?);
        }
        fs::create_dir_all(links_dir).await?;
        for (name, link) in file::list(links_dir).await? {
            if wanted.get(&name) == Some(&fs::read_link(&link).await?) {
                wanted.remove(&name);
            } else {
                fs::remove_file(link).await?;
            }
        }
        for (name, plugin) in wanted {
            fs::symlink(plugin, links_dir.join(name)).await?;
        }
        changes.next().await.transpose().map(drop)
    }
}

/// The runtime of `config` with the folders that the flags choose. They are recorded for [`recalled`].
pub async fn runtime(config: &Config) -> Result<RuntimeChoice, Error> {
    let (folders, mut runtime) = (Folders::of(config), config.runtime.clone());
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
pub async fn recalled(config: &Config) -> Config {
    let mut config = config.clone();
    if let RuntimeChoice::Supervised(containerd) = &mut config.runtime
        && let Ok(record) = fs::read(containerd.folder.join(RECORD_FILE)).await
        && let Ok(folders) = serde_json::from_slice(&record)
    {
        (containerd.cni_conf_dir, containerd.cni_bin_dir) = folders;
    }
    config
}

fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}
