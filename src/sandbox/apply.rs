//! `--apply`: applies manifests once, and waits until their definitions are served.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_client::{Client, ClientConfig, ObjectRef, Patch, ResourceType};
use balsa_machinery::json::text;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::cluster::manifests::folder::Listing;
use crate::cluster::manifests::manifest::Manifest;

const FIELD_MANAGER: &str = "balsa-sandbox";
const SERVED_TIMEOUT: Duration = Duration::from_secs(20);
const DISCOVERY_INTERVAL: Duration = Duration::from_millis(10);

/// Returns namespaces and definitions first.
pub fn read(paths: &[PathBuf]) -> Result<Vec<Manifest>> {
    let mut all = Vec::new();
    for path in paths {
        all.extend(read_one(path).with_context(|| format!("--apply {}", path.display()))?);
    }
    all.sort_by_key(|manifest| manifest.key.rank());
    Ok(all)
}

fn read_one(path: &Path) -> Result<Vec<Manifest>> {
    let listing = if path.metadata()?.is_dir() {
        Listing::of(path)
    } else {
        Listing { files: [(path.to_owned(), Default::default())].into(), ..Listing::default() }
    };
    // Nothing is pruned here, so a repeated key is read as kubectl reads it.
    let (manifests, errors) = listing.read(Path::new(""), serde_saphyr::DuplicateKeyPolicy::LastWins);
    ensure!(errors.is_empty(), "{}", errors.join("; "));
    ensure!(!listing.files.is_empty(), "it has no .yaml, .yml or .json file");
    Ok(manifests)
}

pub async fn all(manifests: Vec<Manifest>, kubeconfig: &Path) -> Result<()> {
    if manifests.is_empty() {
        return Ok(());
    }
    let api = Client::new(ClientConfig::from_kubeconfig(kubeconfig, FIELD_MANAGER)?)?;
    let mut served = api.discover().await?;
    for manifest in manifests {
        let applied = apply(&api, &mut served, &manifest).await;
        applied.with_context(|| format!("--apply {}: {}", manifest.file, manifest.key))?;
    }
    Ok(())
}

async fn apply(api: &Client, served: &mut Vec<ResourceType>, manifest: &Manifest) -> Result<()> {
    let key = &manifest.key;
    let found = served.iter().find(|ty| ty.group == key.group && ty.kind == key.kind);
    let found = found.context("there is no such kind: check apiVersion and kind, or apply its CRD too")?;
    let ty = ResourceType { version: manifest.version.clone(), ..found.clone() };
    let namespace = match key.namespace.as_str() {
        _ if !ty.namespaced => "",
        "" => "default",
        given => given,
    };
    let patch = Patch::Apply { intent: serde_json::from_str(&manifest.json)?, force: true };
    let object = api.patch_untyped(&ty, &ObjectRef::new(namespace, &key.name), &patch).await?;
    let mut versions = object["spec"]["versions"].as_array().into_iter().flatten();
    if ty.resource == "customresourcedefinitions" && versions.any(|version| version["served"] == true) {
        *served = discover_with(api, &object).await?;
    }
    Ok(())
}

async fn discover_with(api: &Client, definition: &Value) -> Result<Vec<ResourceType>> {
    let (group, plural) = (text(definition, "/spec/group"), text(definition, "/spec/names/plural"));
    let deadline = Instant::now() + SERVED_TIMEOUT;
    loop {
        let served = api.discover().await?;
        if served.iter().any(|ty| ty.group == group && ty.resource == plural) {
            return Ok(served);
        }
        ensure!(Instant::now() < deadline, "it is not served: look for another CRD with the same names");
        sleep(DISCOVERY_INTERVAL).await;
    }
}
