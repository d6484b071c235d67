//! Finds drivers: each puts a socket into `plugins_registry`, and is registered for as long as that socket is there.

use std::collections::HashSet;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::time::sleep;
use tracing::{info, warn};

use super::driver::{Driver, Registered, answer};
use super::report::{self, Absent};
use super::wire::registration_client::RegistrationClient;
use super::wire::{Nothing, PluginInfo, RegistrationStatus};
use crate::limits;
use crate::runtime::cri;
use crate::volume::{Reason, Volumes, entries, make_dir};

/// A plugin that restarts makes a new socket under the old name, often with the old inode.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Socket {
    path: PathBuf,
    identity: (u64, i64, i64),
}

pub async fn run(volumes: &Volumes) {
    let folder = volumes.paths.root_dir.join("plugins_registry");
    // The manifests of drivers mount these as hostPath volumes that must exist.
    if let Err(error) = [&folder, &volumes.paths.plugins()].into_iter().try_for_each(|path| make_dir(path)) {
        warn!(%error, "CSI drivers cannot register");
    }
    let (mut known, mut plugins) = (HashSet::new(), FuturesUnordered::new());
    loop {
        for socket in entries(&folder).unwrap_or_default().iter().filter_map(|path| Socket::at(path)) {
            if known.len() < limits::PLUGINS && known.insert(socket.clone()) {
                plugins.push(follow(volumes, socket));
            }
        }
        tokio::select! {
            Some(gone) = plugins.next() => { known.remove(&gone); }
            () = sleep(limits::PLUGIN_LOOK) => {}
        }
    }
}

async fn follow(volumes: &Volumes, socket: Socket) -> Socket {
    tokio::select! {
        _registered = insist(volumes, &socket.path) => socket.gone().await,
        () = socket.gone() => {}
    }
    socket
}

async fn insist<'a>(volumes: &'a Volumes, socket: &Path) -> Registered<'a> {
    let mut pause = limits::VOLUME_BACKOFF.first;
    loop {
        match register(volumes, socket).await {
            Ok(registered) => return registered,
            Err(error) => warn!(socket = %socket.display(), %error, "plugin not registered; tried again"),
        }
        sleep(pause).await;
        pause = (pause * 2).min(limits::VOLUME_BACKOFF.longest);
    }
}

pub(super) async fn register<'a>(volumes: &'a Volumes, socket: &Path) -> Result<Registered<'a>, Reason> {
    let mut client = RegistrationClient::new(cri::channel(socket.to_owned()));
    let plugin = answer("GetInfo", client.get_info(Nothing {})).await?;
    let outcome = accept(volumes, plugin, socket).await;
    let error = outcome.as_ref().err().map(ToString::to_string).unwrap_or_default();
    let status = RegistrationStatus { plugin_registered: outcome.is_ok(), error };
    let told = answer("NotifyRegistrationStatus", client.notify_registration_status(status)).await;
    outcome.and_then(|registered| told.map(|_| registered))
}

async fn accept<'a>(
    volumes: &'a Volumes,
    plugin: PluginInfo,
    socket: &Path,
) -> Result<Registered<'a>, Reason> {
    check(&plugin).map_err(Reason::refused)?;
    let endpoint = if plugin.endpoint.is_empty() { socket } else { Path::new(&plugin.endpoint) };
    let driver = Arc::new(Driver::connect(plugin.name, endpoint).await?);
    let registered = volumes.drivers.add(driver.clone());
    report::drivers(volumes, Absent::Keep).await?;
    info!(driver = driver.name, "CSI driver registered");
    Ok(registered)
}

fn check(plugin: &PluginInfo) -> Result<(), &'static str> {
    let is_first = |version: &String| version.trim_start_matches('v').split('.').next() == Some("1");
    let is_label =
        |part: &str| !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    if plugin.r#type != "CSIPlugin" {
        Err("this node agent takes only plugins of type CSIPlugin")
    } else if !plugin.supported_versions.iter().any(is_first) {
        Err("the driver must support CSI 1.x")
    } else if plugin.name.len() > 63 || !plugin.name.split('.').all(is_label) {
        Err("the driver's name must be a domain name of at most 63 characters")
    } else {
        Ok(())
    }
}

impl Socket {
    fn at(path: &Path) -> Option<Self> {
        let is_hidden = path.file_name()?.as_encoded_bytes().starts_with(b".");
        let found = path.metadata().ok().filter(|found| found.file_type().is_socket() && !is_hidden)?;
        Some(Self { path: path.to_owned(), identity: (found.ino(), found.mtime(), found.mtime_nsec()) })
    }

    async fn gone(&self) {
        while Self::at(&self.path).as_ref() == Some(self) {
            sleep(limits::PLUGIN_LOOK).await;
        }
    }
}
