//! Writes a restored data directory. The node's files and containers are not touched.

#![expect(clippy::disallowed_methods, reason = "a command: no server shares its threads")]

use std::fs::{self, File};

use anyhow::{Context, Result};
use balsa_apiserver::pki::{write_private, write_public};
use balsa_nodeagent::remove_tree::remove_tree;
use balsa_store::config::parse_urls;
use balsa_store::snapshot_file::restore::{Options, restore_without};

use super::plan::Plan;
use crate::backup::{KEY_FILES, TOKEN_VERIFIERS};
use crate::cluster::machines::restore_stage::marker;
use crate::cluster::machines::set_aside;
use crate::cluster::machines::shared_config::{self, SharedConfig};
use crate::cluster::settings::Settings;
use crate::host::step;

/// Returns the revision of the new store.
pub fn write(plan: &Plan) -> Result<i64> {
    let Settings { layout, state, .. } = &plan.settings;
    plan.former.write_marker(layout)?;
    step::reached("restore marked");
    set_aside::all(layout)?;
    step::reached("former data set aside");
    for name in KEY_FILES {
        let write = if name.ends_with(".key") { write_private } else { write_public };
        write(&layout.data_dir.join(name), str::from_utf8(&plan.keys[name])?)?;
    }
    if let Some(pem) = plan.keys.get(TOKEN_VERIFIERS) {
        write_public(&layout.data_dir.join(TOKEN_VERIFIERS), str::from_utf8(pem)?)?;
    }
    if let Some(json) = plan.keys.get(shared_config::FILE) {
        serde_json::from_slice::<SharedConfig>(json)?.following(&state.cluster).install(layout)?;
    }
    step::reached("keys restored");
    state.save(layout)?;
    step::reached("state restored");
    let revision =
        write_store(plan).with_context(|| format!("write the store in {}", layout.store_dir().display()))?;
    step::reached("store restored");
    fs::remove_file(marker(layout))?;
    File::open(&layout.data_dir)?.sync_all()?;
    step::reached("restore unmarked");
    Ok(revision)
}

fn write_store(Plan { backup, dropped, settings, .. }: &Plan) -> Result<i64> {
    let Settings { layout, state, .. } = settings;
    fs::create_dir_all(layout.store_dir())?;
    // The store's folder may be a mount point that holds a store that was set aside.
    let staging = layout.store_dir().join("balsa-restoring");
    remove_tree(&staging).context("remove the store of an interrupted restore")?;
    let peer_urls = parse_urls("initial-advertise-peer-urls", &settings.store_place().peer_url())?;
    let options = Options {
        snapshot: backup.snapshot.path(),
        data_dir: staging.clone(),
        name: state.identity.name.clone(),
        initial_cluster: [(state.identity.name.clone(), peer_urls.clone())].into(),
        // The token decides the ids of member and cluster.
        initial_cluster_token: format!("{}-{}", state.cluster.id, state.cluster.epoch),
        initial_advertise_peer_urls: peer_urls,
        skip_hash_check: false,
        bump_revision: state.cluster.epoch - u64::try_from(backup.status.revision)?,
    };
    for object in dropped.objects() {
        println!("leaving out {object}, whose encryption key is lost");
    }
    let restored =
        restore_without(&options, &|key| dropped.has(key) || is_left_out(&String::from_utf8_lossy(key)))?;
    step::reached("store staged");
    fs::rename(staging.join("member"), layout.member_dir())?;
    fs::remove_dir(staging)?;
    File::open(layout.store_dir())?.sync_all()?;
    Ok(restored.revision)
}

/// A token may have been used or deleted since the backup. The former apiservers must leave the Service `kubernetes`
/// at once, and the leases of former leaders would only delay the new ones.
fn is_left_out(key: &str) -> bool {
    // The key is read from its end, because --etcd-prefix decides how it begins.
    match key.rsplit('/').collect::<Vec<_>>()[..] {
        [name, "kube-system", "secrets", ..] => name.starts_with("bootstrap-token-"),
        [
            "kube-controller-manager" | "kube-scheduler" | "cloud-controller-manager" | balsa_ingress::LEASE,
            "kube-system",
            "leases",
            ..,
        ]
        | [_, "masterleases", _, ""] => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_tokens_and_claims_of_former_control_planes_are_left_out() {
        for (key, is_left_out) in [
            ("/registry/secrets/kube-system/bootstrap-token-abcdef", true),
            ("/a/b/secrets/kube-system/bootstrap-token-abcdef", true),
            ("/registry/secrets/default/bootstrap-token-abcdef", false),
            ("/registry/masterleases/10.0.0.1", true),
            ("/registry/pods/masterleases/a", false),
            ("/registry/leases/kube-system/kube-scheduler", true),
            ("/registry/leases/kube-system/an-operator", false),
        ] {
            assert_eq!(super::is_left_out(key), is_left_out, "{key}");
        }
    }
}
