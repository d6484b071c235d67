//! One pass over the folder: read, record in the ledger, apply, and then prune.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Result, ensure};
use balsa_base::task::spawn_blocking;
use balsa_client::ResourceType;
use tokio::time::Instant;

use super::cluster::Cluster;
use super::folder::Listing;
use super::ledger::Ledger;
use super::limits;
use super::manifest::{Key, Manifest};
use crate::cluster::settings::Settings;
use crate::host::retry::until_done;

pub struct Reconciler {
    settings: Arc<Settings>,
    pub listing: Listing,
    changed_at: Instant,
    /// The resourceVersion of each object after its last apply.
    versions: BTreeMap<Key, String>,
}

pub enum Outcome {
    /// The folder has just changed, so nothing was applied.
    Unsettled,
    /// Everything is applied, and objects are to be pruned at this time.
    PruneAt(Instant),
    Done,
    Failed(Vec<String>),
}

impl Reconciler {
    pub fn new(settings: Arc<Settings>) -> Self {
        Self { settings, listing: Listing::default(), changed_at: Instant::now(), versions: BTreeMap::new() }
    }

    /// Lists the folder again.
    pub async fn has_changed(&mut self) -> Result<bool> {
        let root = self.settings.layout.apply_dir();
        let listing = spawn_blocking(move || Listing::of(&root)).await?;
        let has_changed = listing != self.listing;
        if has_changed {
            (self.listing, self.changed_at) = (listing, Instant::now());
        }
        Ok(has_changed)
    }

    pub async fn round(&mut self) -> Result<Outcome> {
        if self.has_changed().await? {
            return Ok(Outcome::Unsettled);
        }
        let settings = self.settings.clone();
        let mut ledger = Ledger::load(&settings.layout, &settings.state)?;
        if self.listing.files.is_empty() {
            ensure!(self.listing.errors.is_empty(), "{}", self.listing.errors.join("; "));
            if ledger.objects.is_empty() {
                return Ok(Outcome::Done);
            }
            ensure!(
                self.listing.inode == ledger.folder_inode,
                "the folder is missing, or an empty one took its place: bring it back, or remove {} to keep its objects without it",
                settings.layout.applied_file().display()
            );
        }
        let mut cluster =
            until_done("the API server to apply manifests", || Cluster::connect(&settings)).await;
        let (listing, root) = (self.listing.clone(), settings.layout.apply_dir());
        let (manifests, mut errors) = spawn_blocking(move || listing.read(&root)).await?;
        if self.has_changed().await? {
            return Ok(Outcome::Unsettled);
        }
        let wanted = resolve(&cluster, manifests, &mut errors);
        // The ledger comes first, so that a crash leaves no object that would never be pruned.
        ledger.change(&settings.layout, |ledger| {
            ledger.folder_inode = self.listing.inode;
            ledger.objects.extend(wanted.iter().map(|(_, manifest)| manifest.key.clone()));
        })?;
        let last = std::mem::take(&mut self.versions);
        for (ty, manifest) in wanted {
            match cluster.apply(&ty, &manifest, last.get(&manifest.key)).await {
                Ok(version) => drop(self.versions.insert(manifest.key, version)),
                Err(error) => errors.push(format!("{}: {}: {error:#}", manifest.file, manifest.key)),
            }
        }
        // After an error, an object that seems removed may be in a broken file, or its successor may have been refused.
        if errors.is_empty() { self.prune(&mut cluster, ledger).await } else { Ok(Outcome::Failed(errors)) }
    }

    async fn prune(&mut self, cluster: &mut Cluster, mut ledger: Ledger) -> Result<Outcome> {
        let mut removed: Vec<Key> =
            ledger.objects.iter().filter(|key| !self.versions.contains_key(key)).cloned().collect();
        if removed.is_empty() {
            return Ok(Outcome::Done);
        }
        if self.has_changed().await? {
            return Ok(Outcome::Unsettled);
        }
        if self.changed_at.elapsed() < limits::PRUNE_DELAY {
            return Ok(Outcome::PruneAt(self.changed_at + limits::PRUNE_DELAY));
        }
        removed.sort_by_key(Key::rank);
        let (mut remaining, mut errors) = (ledger.objects.clone(), Vec::new());
        while let Some(key) = removed.pop() {
            if let Err(error) = cluster.prune(&key).await {
                errors.push(format!("prune {key}: {error:#}"));
            } else {
                remaining.remove(&key);
            }
        }
        ledger.change(&self.settings.layout, |ledger| ledger.objects = remaining)?;
        Ok(if errors.is_empty() { Outcome::Done } else { Outcome::Failed(errors) })
    }
}

/// Returns each object once. An object with two different manifests is left out.
fn resolve(
    cluster: &Cluster,
    manifests: Vec<Manifest>,
    errors: &mut Vec<String>,
) -> Vec<(ResourceType, Manifest)> {
    let mut wanted: Vec<Option<(ResourceType, Manifest)>> = Vec::new();
    let mut positions = BTreeMap::new();
    for mut manifest in manifests {
        let resolved = cluster.resolve(&mut manifest);
        let Manifest { file, key, digest, .. } = &manifest;
        let Ok(ty) = resolved.map_err(|error| errors.push(format!("{file}: {key}: {error:#}"))) else {
            continue;
        };
        let position = *positions.entry(key.clone()).or_insert(wanted.len());
        if position == wanted.len() {
            wanted.push(Some((ty, manifest)));
        } else if let Some((_, first)) = wanted[position].take_if(|(_, first)| first.digest != *digest) {
            errors.push(format!("{file}: {key}: {} has a different manifest for it: remove one", first.file));
        }
    }
    wanted.into_iter().flatten().collect()
}
