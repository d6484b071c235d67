//! `--from`: fills the store from a backup.
//!
//! The backup's CAs and token key are not used, so no credential that the sandbox issues works on the original cluster.

use anyhow::{Context, Result};
use balsa_store::config::parse_urls;
use balsa_store::snapshot_file::restore::{Options, restore_without};

use super::servers::{MEMBER, PEER_URL};
use crate::backup::archive::Checked;
use crate::backup::restore::READING_FLAGS;
use crate::backup::{Destination, IdentityFile};
use crate::cluster::machines::keyring;
use crate::cluster::machines::shared_config::{self, SharedConfig};
use crate::host::layout::Layout;
use crate::host::part::Part;

/// Returns the API server's flags for reading the data, without dashes.
pub async fn restore(file: &str, identity: &IdentityFile, layout: &Layout) -> Result<Vec<String>> {
    let (destination, name) = Destination::of_file(file, None)?;
    let backup = destination.read(name, identity.read().await?, &layout.data_dir).await?;
    let peer_urls = parse_urls("initial-advertise-peer-urls", PEER_URL)?;
    let options = Options {
        snapshot: backup.snapshot.path(),
        data_dir: layout.store_dir(),
        name: MEMBER.to_owned(),
        initial_cluster: [(MEMBER.to_owned(), peer_urls.clone())].into(),
        initial_cluster_token: MEMBER.to_owned(),
        initial_advertise_peer_urls: peer_urls,
        skip_hash_check: false,
        bump_revision: 0,
    };
    restore_without(&options, &|key| is_left_out(&String::from_utf8_lossy(key)))
        .context("write the store")?;
    reading_flags(&backup, layout)
}

fn reading_flags(backup: &Checked, layout: &Layout) -> Result<Vec<String>> {
    let mut flags = Vec::new();
    if let Some(cluster) = backup.manifest.as_ref().map(|manifest| &manifest.cluster) {
        flags.push(format!("service-cluster-ip-range={}", cluster.service_range));
        flags.extend(cluster.feature_gates.iter().map(|gates| format!("feature-gates={gates}")));
        flags.extend(cluster.runtime_config.iter().map(|apis| format!("runtime-config={apis}")));
    }
    if let Some(json) = backup.files.get(shared_config::FILE) {
        let shared: SharedConfig = serde_json::from_slice(json).context(shared_config::FILE)?;
        let held = shared.flags_of(Part::Apiserver).filter(|(name, _)| READING_FLAGS.contains(name));
        flags.extend(held.map(|(name, value)| format!("{name}={value}")));
        if shared.keyring.is_in_use() {
            shared.keyring.write_provider_file(layout)?;
            flags.push(format!("{}={}", keyring::FLAG, keyring::provider_file(layout).display()));
        }
    }
    Ok(flags)
}

/// These objects would make the API server call the original cluster's pods. It creates the local APIServices again.
fn is_left_out(key: &str) -> bool {
    // The key is read from its end, because --etcd-prefix decides how it begins.
    matches!(
        key.rsplit('/').collect::<Vec<_>>()[..],
        [_, "mutatingwebhookconfigurations" | "validatingwebhookconfigurations", ..]
            | [_, "apiservices", "apiregistration.k8s.io", ..]
    )
}
