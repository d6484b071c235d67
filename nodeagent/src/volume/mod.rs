//! Sets up, refreshes and tears down the volumes of pods.
//!
//! | type | set-up | refresh | tear-down |
//! |---|---|---|---|
//! | `empty_dir` | a folder or tmpfs | | deleted |
//! | `files` | [`payload`] and [`token`], written by [`atomic`] | rewritten | deleted |
//! | [`host_path`] | its type is checked | | |
//! | `local`, `provisioned`, `nfs` | mounted | | unmounted |
//! | `csi` | staged and published | republished, expanded | unpublished and unstaged |
//! | `image` | mounted through the runtime | | unmounted through the runtime |
//!
//! `claim` leads from a claim to one of these. `bind`, `nested` and [`sub_path`] give them to a container.
//!
//! Promised: a second set-up changes nothing that is right already, so a restarted agent repeats it below running containers.
//! A tear-down needs only the folders `pods/UID/volumes/KIND/NAME`, and deletes files only in kinds that the agent filled.
//! Mounts and walks of folders run off the async threads. A volume type that this agent lacks is an error that names it.

pub mod atomic;
mod bind;
mod certificate;
mod claim;
mod csi;
pub(crate) mod empty_dir;
mod expand;
mod files;
pub mod host_path;
pub(crate) mod image;
mod local;
pub(crate) mod locks;
mod nested;
mod nfs;
mod ownership;
pub mod payload;
mod provisioned;
pub(crate) mod relabel;
mod release;
mod selinux;
mod site;
pub mod sub_path;
pub mod token;
mod trust_bundle;
pub(crate) mod usage;

#[cfg(test)]
mod claim_test;
#[cfg(test)]
mod files_test;
#[cfg(test)]
pub(crate) mod mounts_test;
#[cfg(test)]
pub(crate) mod testing;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Pod, Volume};

use crate::api_link::ApiLink;
pub use crate::compat::volume::*;
use crate::plugins::registry::{Handler, Registry};
use crate::pod::downward::NodeFacts;
use crate::pod::facts;
use crate::pod::paths::Paths;
use locks::{Held, Locks};
use site::Site;

/// Why a volume is not there. Display is what follows `MountVolume.SetUp failed for volume "x" : `.
#[derive(Debug, thiserror::Error)]
pub enum Reason {
    #[error(transparent)]
    Payload(#[from] payload::Error),
    #[error(transparent)]
    HostPath(#[from] host_path::Error),
    #[error(transparent)]
    SubPath(#[from] sub_path::Error),
    #[error(transparent)]
    Api(#[from] balsa_client::Error),
    #[error("volume type {0} is not supported by this node agent")]
    Unsupported(String),
    #[error("{0}")]
    Refused(String),
    #[error("{call}: rpc error: code = {code:?} desc = {message}")]
    Driver { call: &'static str, code: tonic::Code, message: String },
    #[error("{action} {}: {source}", path.display())]
    Io { action: &'static str, path: PathBuf, source: std::io::Error },
}

#[derive(Debug, thiserror::Error)]
#[error("MountVolume.SetUp failed for volume \"{volume}\" : {reason}")]
pub struct Error {
    pub volume: String,
    pub reason: Reason,
}

/// The volumes of one pod, by their names in its spec.
#[derive(Debug, Clone, Default)]
pub struct Mounted {
    pub paths: BTreeMap<String, PathBuf>,
    /// When a token must be renewed.
    pub renew_at: Option<Timestamp>,
    /// No container may write to these, whatever its mount says.
    pub read_only: BTreeSet<String>,
    /// Their paths are block devices.
    pub blocks: BTreeSet<String>,
    /// These need [`Volumes::refresh_csi`].
    pub csi: BTreeSet<String>,
    /// The handles and paths of the CSI volumes.
    pub records: BTreeMap<String, csi::Record>,
    /// Groups that containers need to use the volumes.
    pub groups: BTreeSet<i64>,
}

pub struct Volumes {
    paths: Paths,
    link: Arc<dyn ApiLink>,
    node: NodeFacts,
    tokens: token::Tokens,
    meters: usage::Meters,
    /// By pod uid, and by the name of a volume that pods share. A pod's lock is taken first.
    pub(crate) locks: Locks,
    drivers: csi::Drivers,
    selinux_file_label: Option<String>,
}

impl Volumes {
    pub fn new(paths: Paths, link: Arc<dyn ApiLink>, node: NodeFacts) -> Self {
        let tokens = token::Tokens::new(link.clone());
        Self {
            selinux_file_label: selinux::file_label(Path::new("/")),
            tokens,
            meters: Default::default(),
            paths,
            link,
            node,
            locks: Locks::default(),
            drivers: csi::Drivers::default(),
        }
    }

    /// Registers CSI drivers and the plugins of the other types, and serves the local provisioner. Never returns.
    pub(crate) async fn serve_plugins(&self, others: Vec<&dyn Handler>) {
        let registry = self.registry(others);
        futures::join!(registry.run(), csi::report::run(self), provisioned::run(self));
    }

    fn registry<'a>(&'a self, mut handlers: Vec<&'a dyn Handler>) -> Registry<'a> {
        handlers.push(self);
        Registry { root_dir: &self.paths.root_dir, handlers }
    }

    /// Sets up every volume that can be, and returns the first error. `pod_ips` may still be empty.
    pub async fn mount(&self, pod: &Pod, pod_ips: &[String]) -> Result<Mounted, Error> {
        self.set_up_where(pod, pod_ips, |_| true).await
    }

    /// Rewrites the files of ConfigMaps, Secrets, tokens and the pod's own fields. Returns when that is due again.
    pub async fn refresh(&self, pod: &Pod, pod_ips: &[String]) -> Result<Option<Timestamp>, Error> {
        Ok(self.set_up_where(pod, pod_ips, files::is_of_files).await?.renew_at)
    }

    /// As [`Self::refresh`], but only for volumes with a service account token.
    pub(crate) async fn refresh_tokens(&self, pod: &Pod) -> Result<Option<Timestamp>, Error> {
        Ok(self.set_up_where(pod, &[], files::has_token).await?.renew_at)
    }

    async fn set_up_where(
        &self,
        pod: &Pod,
        pod_ips: &[String],
        is_wanted: fn(&Volume) -> bool,
    ) -> Result<Mounted, Error> {
        let held = self.locks.hold(facts::uid(pod)).await;
        let (mut mounted, mut failure, files) = (Mounted::default(), None, payload::Budget::default());
        for volume in facts::spec(pod).volumes.iter().flatten() {
            if !is_wanted(volume) {
                continue;
            }
            let site = Site { volumes: self, pod, pod_ips, name: &volume.name, held: &held, files: &files };
            let began = std::time::Instant::now();
            let path = set_up(&site, volume, &mut mounted).await;
            crate::metrics::volume_set_up(kind_of(volume), path.is_err(), began.elapsed());
            match path {
                Ok(path) => drop(mounted.paths.insert(volume.name.clone(), path)),
                Err(reason) => failure = failure.or(Some(Error { volume: volume.name.clone(), reason })),
            }
            self.meters.add(&site, volume, &mounted);
        }
        failure.map_or(Ok(mounted), Err)
    }
}

impl Reason {
    fn refused(sentence: impl Into<String>) -> Self {
        Self::Refused(sentence.into())
    }
}

async fn set_up(site: &Site<'_>, volume: &Volume, mounted: &mut Mounted) -> Result<PathBuf, Reason> {
    if is_read_only(volume) {
        mounted.read_only.insert(volume.name.clone());
    }
    if let Some(source) = &volume.empty_dir {
        empty_dir::set_up(site, source).await
    } else if let Some(source) = &volume.host_path {
        Ok(host_path::set_up(site, source).await?)
    } else if let Some(source) = &volume.nfs {
        nfs::set_up(site, source, &[]).await
    } else if let Some(source) = &volume.csi {
        csi::set_up(site, &csi::Source::inline(site.pod, site.name, source), mounted).await
    } else if volume.image.is_some() {
        // The image is pulled when the first container that mounts it starts.
        Ok(site.folder(image::KIND, site.name))
    } else if let Some(bound) = claim::resolve(site.volumes, site.pod, volume).await? {
        claim::set_up(site, &bound, mounted).await
    } else {
        files::set_up(site, volume, mounted).await?.ok_or_else(|| Reason::Unsupported(kind_of(volume)))
    }
}

fn is_read_only(volume: &Volume) -> bool {
    let asked = [
        volume.persistent_volume_claim.as_ref().and_then(|source| source.read_only),
        volume.nfs.as_ref().and_then(|source| source.read_only),
        volume.csi.as_ref().and_then(|source| source.read_only),
    ];
    // A container's writes to a volume of files would be lost with the next refresh.
    asked.contains(&Some(true)) || volume.image.is_some() || files::is_of_files(volume)
}

/// Whether `path` is an emptyDir or a volume of files in a pod's folder of volumes.
fn is_filled_by_agent(folder: &Path, path: &Path) -> bool {
    files::KINDS.iter().chain([&empty_dir::KIND]).any(|kind| path.starts_with(folder.join(kind)))
}

fn fs_group(pod: &Pod) -> Option<u32> {
    let group = facts::spec(pod).security_context.as_ref()?.fs_group?;
    u32::try_from(group).ok()
}

#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn make_dir(path: &Path) -> Result<(), Reason> {
    std::fs::create_dir_all(path).map_err(io("create", path))
}

/// A missing folder has no entries.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
pub(crate) fn entries(folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    use std::io::ErrorKind::{NotADirectory, NotFound};
    match std::fs::read_dir(folder) {
        Err(error) if matches!(error.kind(), NotFound | NotADirectory) => Ok(Vec::new()),
        listing => listing?.map(|entry| Ok(entry?.path())).collect(),
    }
}

fn io(action: &'static str, path: &Path) -> impl FnOnce(std::io::Error) -> Reason + use<> {
    let path = path.to_path_buf();
    move |source| Reason::Io { action, path, source }
}

/// The field that holds the source, in a pod's volume or in the spec of a PersistentVolume.
fn kind_of(volume: &impl serde::Serialize) -> String {
    let value = serde_json::to_value(volume).unwrap_or_default();
    let objects = value.as_object().into_iter().flatten().filter(|(_, field)| field.is_object());
    let mut names = objects.map(|(name, _)| name.as_str());
    names.find(|name| !["capacity", "claimRef", "nodeAffinity"].contains(name)).unwrap_or_default().to_owned()
}
