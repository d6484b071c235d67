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

use crate::pod_network::{file, limits};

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

/// Debian puts the plugins into /usr/lib/cni, others into /opt/cni/bin.
#[expect(clippy::disallowed_methods, reason = "it runs at start-up")]
pub fn cni_bin_dir() -> &'static str {
    if Path::new("/usr/lib/cni/bridge").exists() { "/usr/lib/cni" } else { "/opt/cni/bin" }
}
