//! nfs: an export, mounted once for each pod.

use std::net::Ipv6Addr;
use std::path::PathBuf;

use k8s_openapi::api::core::v1::NFSVolumeSource;

use super::site::mount;
use super::{Reason, Site};

pub async fn set_up(
    site: &Site<'_>,
    source: &NFSVolumeSource,
    options: &[String],
) -> Result<PathBuf, Reason> {
    let target = site.folder("kubernetes.io~nfs", site.name);
    if site.is_vacant(&target).await? {
        let mut options = options.to_vec();
        options.extend((source.read_only == Some(true)).then(|| "ro".to_owned()));
        let remedy = "check the export, and that this node has mount.nfs (nfs-common or nfs-utils)";
        let mounted = mount("nfs", &options, &export(source), &target).await;
        mounted.map_err(|error| Reason::Refused(format!("{error}; {remedy}")))?;
    }
    Ok(target)
}

fn export(NFSVolumeSource { server, path, .. }: &NFSVolumeSource) -> String {
    if server.parse::<Ipv6Addr>().is_ok() { format!("[{server}]:{path}") } else { format!("{server}:{path}") }
}
