//! configMap, secret, downwardAPI and projected volumes: folders that the agent fills and keeps current.

use std::path::PathBuf;

use k8s_openapi::api::core::v1::Volume;

use super::payload::CollectError;
use super::{Mounted, Reason, Site, Volumes, atomic, empty_dir, io, make_dir, payload};
use crate::host::mounts;

const CONFIG_MAP: &str = "kubernetes.io~configmap";
pub const KINDS: [&str; 4] =
    [CONFIG_MAP, "kubernetes.io~secret", "kubernetes.io~downward-api", "kubernetes.io~projected"];

pub fn is_of_files(volume: &Volume) -> bool {
    volume.config_map.is_some()
        || volume.secret.is_some()
        || volume.downward_api.is_some()
        || volume.projected.is_some()
}

pub fn has_token(volume: &Volume) -> bool {
    let mut sources = volume.projected.iter().flat_map(|projected| projected.sources.iter().flatten());
    sources.any(|source| source.service_account_token.is_some())
}

/// `None`: the volume is of another type.
pub async fn set_up(
    site: &Site<'_>,
    volume: &Volume,
    mounted: &mut Mounted,
) -> Result<Option<PathBuf>, Reason> {
    let Volumes { node, link, tokens, .. } = site.volumes;
    let context =
        payload::Context { pod: site.pod, node, pod_ips: site.pod_ips, link: link.as_ref(), tokens };
    let collected =
        payload::collect_within(&context, volume, site.files).await.map_err(|error| match error {
            CollectError::Source(error) => Reason::Payload(error),
            CollectError::TooLarge | CollectError::Unsynced(_) | CollectError::Certificate(_) => {
                Reason::Refused(error.to_string())
            }
        });
    let Some((kind, payload)) = collected? else { return Ok(None) };
    mounted.renew_at = mounted.renew_at.into_iter().chain(payload.renew_at).min();
    let (path, group) = (site.folder(kind, site.name), site.fs_group());
    let write = move || {
        make_dir(&path)?;
        // Secrets must never reach a disk.
        if kind != CONFIG_MAP {
            mounts::tmpfs(&path, None).map_err(io("mount tmpfs at", &path))?;
        }
        // Only once, because a change of the mode wakes the programs that watch the volume.
        if !atomic::is_filled(&path).map_err(io("look into", &path))? {
            empty_dir::open_to_all(&path, group).map_err(io("set the mode of", &path))?;
        }
        atomic::write(&path, &payload.files, group).map_err(io("write", &path))?;
        Ok(Some(path))
    };
    site.held.blocking(write).await
}
