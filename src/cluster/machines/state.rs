//! `machine.json`: all that a machine needs to start in its role while no other machine answers.
//!
//! Several processes share the file. Each replaces it whole, under [`FilesLock`].

use std::io::ErrorKind;
use std::path::PathBuf;

use anyhow::{Context, Result};
use balsa_apiserver::pki::write_private;
use balsa_base::blocking::in_place;
use futures::StreamExt;
use inotify::{Inotify, WatchMask};
use serde::{Deserialize, Serialize};

use super::identity::{random_word, uid_of};
use super::leaves::CLOUD_COMPONENT;
use super::{ClusterSettings, Identity, Place, Role, View};
use crate::host::layout::Layout;
use crate::host::lock::FilesLock;
use crate::host::presence::{exists, read_if_there};

/// About 165 bits.
pub const SECRET_LETTERS: usize = 32;

/// It holds a secret, so it has no Debug.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct State {
    pub identity: Identity,
    /// The uid is its hash.
    pub secret: String,
    pub place: Place,
    pub cluster: ClusterSettings,
    pub view: View,
    /// The id of the token that it joined with. The first machine has none.
    pub token_id: Option<String>,
    /// Whether the store listens on the machine's address. A first machine uses loopback until a token asks for more.
    pub is_open: bool,
    /// Whether its member has been promoted.
    pub is_voter: bool,
    pub is_removed: bool,
    pub etcd_files: EtcdFiles,
    #[serde(default)]
    pub backup: super::backup_policy::Policy,
    pub restore: Option<super::restore_stage::Stage>,
    /// The URL of the endpoint, and the epoch with which it has answered this machine.
    pub confirmed_endpoint: Option<(String, u64)>,
}

/// The credentials for a foreign store.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct EtcdFiles {
    pub ca: Option<PathBuf>,
    pub certificate: Option<PathBuf>,
    pub key: Option<PathBuf>,
}

impl State {
    /// The only machine of a new cluster. `balsa up` finds its address.
    pub fn first(name: &str) -> Self {
        let secret = random_word(SECRET_LETTERS);
        Self {
            identity: Identity { name: name.to_owned(), uid: uid_of(&secret), role: Role::ControlPlane },
            secret,
            place: Place::at([127, 0, 0, 1].into()),
            cluster: ClusterSettings { id: random_word(12), ..ClusterSettings::default() },
            view: View::default(),
            token_id: None,
            is_open: false,
            is_voter: true,
            is_removed: false,
            etcd_files: EtcdFiles::default(),
            backup: Default::default(),
            restore: None,
            confirmed_endpoint: None,
        }
    }

    /// Returns `None` for an unused directory. A directory of a release without this file is that of a first machine.
    #[expect(clippy::disallowed_methods, reason = "runs in `in_place`")]
    pub fn find(layout: &Layout) -> Result<Option<Self>> {
        let path = layout.machine_file();
        match in_place(|| std::fs::read(&path)) {
            Ok(text) => serde_json::from_slice(&text)
                .with_context(|| format!("{} is damaged: bring back a copy of it", path.display())),
            Err(error) if error.kind() == ErrorKind::NotFound => Self::of_earlier_release(layout),
            Err(error) => Err(error).with_context(|| format!("read {}, which needs root", path.display())),
        }
    }

    pub fn load(layout: &Layout) -> Result<Self> {
        Self::find(layout)?.with_context(|| {
            format!(
                "{} holds no machine: give the --data-dir of balsa up or balsa join (a sandbox or simulated nodes have none)",
                layout.data_dir.display()
            )
        })
    }

    fn of_earlier_release(layout: &Layout) -> Result<Option<Self>> {
        let Some(name) = read_if_there(&layout.node_name_file())? else { return Ok(None) };
        let mut state = Self::first(name.trim());
        state.cluster.has_cloud = exists(&layout.component_kubeconfig(CLOUD_COMPONENT))?;
        Ok((exists(&layout.kubeconfig())? && !exists(&layout.joining_file())?).then_some(state))
    }

    /// The caller holds the [`FilesLock`], or the whole directory.
    pub fn save(&self, layout: &Layout) -> Result<()> {
        let old = read_if_there(&layout.machine_file())?.unwrap_or_default();
        let text = super::newer_fields::keep(self, old.as_bytes())?;
        Ok(in_place(|| write_private(&layout.machine_file(), &text))?)
    }

    pub fn change(layout: &Layout, change: impl FnOnce(&mut Self)) -> Result<Self> {
        let _lock = FilesLock::acquire(layout)?;
        let mut state = Self::load(layout)?;
        change(&mut state);
        state.save(layout)?;
        Ok(state)
    }

    /// Waits until this or another process has made `condition` true.
    pub async fn wait_for(layout: &Layout, condition: impl Fn(&Self) -> bool) -> Result<Self> {
        let inotify = Inotify::init().context("watch machine.json: raise fs.inotify.max_user_instances")?;
        let added = inotify.watches().add(&layout.data_dir, WatchMask::MOVED_TO);
        added.context("watch machine.json: raise fs.inotify.max_user_watches")?;
        let mut events = inotify.into_event_stream([0; 1024])?;
        loop {
            if let Some(state) = Self::find(layout)?.filter(&condition) {
                return Ok(state);
            }
            events.next().await.context("the watch of machine.json ended")??;
        }
    }

    /// Whether this is a first machine that knows of no other control plane or store machine.
    pub fn is_sole(&self) -> bool {
        self.token_id.is_none() && self.view.apiservers.len() <= 1 && self.view.store_endpoints.len() <= 1
    }

    /// The control plane endpoint, unless it may lead to the cluster from before a restore, which has the same CA.
    pub fn endpoint_url(&self) -> Option<String> {
        self.cluster.endpoint_url().filter(|_| self.unconfirmed_endpoint().is_none())
    }

    pub fn unconfirmed_endpoint(&self) -> Option<String> {
        let epoch = self.cluster.epoch;
        self.cluster
            .endpoint_url()
            .filter(|url| epoch > 0 && self.confirmed_endpoint != Some((url.clone(), epoch)))
    }

    /// The apiservers in the order in which this machine tries them: its own first, and workers spread over all.
    pub fn apiservers(&self) -> Vec<String> {
        let mut urls = self.view.apiservers.clone();
        if self.identity.role.is_control_plane() {
            urls.retain(|url| *url != self.place.apiserver_url());
            urls.insert(0, self.place.on_loopback().apiserver_url());
        } else {
            let turn = self.identity.uid.bytes().map(usize::from).sum::<usize>() % urls.len().max(1);
            urls.rotate_left(turn);
            urls.extend(self.endpoint_url());
        }
        urls
    }

    /// The store's client URLs as last known, with this machine's own member first.
    pub fn store_endpoints(&self) -> Vec<String> {
        if self.cluster.has_foreign_store() {
            return self.cluster.etcd_servers.clone();
        }
        let local = self.place.on_loopback().store_url();
        let mut urls = self.view.store_endpoints.clone();
        urls.retain(|url| *url != self.place.store_url() && *url != local);
        if self.is_voter && matches!(self.identity.role, Role::ControlPlane | Role::Store) {
            urls.insert(0, local);
        }
        urls
    }

    /// The floating address for which this machine is a candidate.
    pub fn served_vip(&self) -> Option<std::net::SocketAddrV4> {
        self.cluster
            .control_plane_vip
            .filter(|_| self.identity.role.is_control_plane() && !self.cluster.is_spare)
    }

    pub fn removal(&self) -> anyhow::Error {
        Removed(self.identity.clone()).into()
    }
}

#[derive(Debug, thiserror::Error)]
#[error(
    "the machine {} was removed from its cluster: end its containers and delete its data with balsa down --wipe, or join again with the line that {} prints",
    .0.name,
    .0.role.token_command()
)]
pub struct Removed(Identity);
