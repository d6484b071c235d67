//! Applies and prunes single objects. Every write is conditional on the version whose claim was checked.

use std::collections::BTreeMap;

use anyhow::{Context, Result, anyhow, bail, ensure};
use balsa_client::{Client, ClientConfig, DeleteOptions, Discovery, Error, ObjectRef, Patch, ResourceType};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Preconditions};
use serde_json::{Value, json};

use super::claim::{ADOPT, ANNOTATION, Claim, Holder};
use super::limits;
use super::manifest::{Key, Manifest};
use crate::cluster::machines::leaves::ADMIN;
use crate::cluster::machines::{Identity, Records};
use crate::cluster::settings::Settings;

const FIELD_MANAGER: &str = "balsa-apply";
const PRUNE: &str = "balsa.io/prune";
/// No object has this resourceVersion, so an apply that names it can only create.
const ONLY_CREATE: &str = "1";

/// Lives for one round.
pub struct Cluster {
    api: Client,
    discovery: Discovery,
    own: Identity,
    epoch: u64,
    /// The uids of the machines that were looked up, by name. A removed machine has none.
    uids: BTreeMap<String, Option<String>>,
}

impl Cluster {
    /// Uses only this machine's API server: after a restore, another address may lead to another cluster.
    pub async fn connect(Settings { layout, state, .. }: &Settings) -> Result<Self> {
        let config = ClientConfig::from_kubeconfig(&layout.component_kubeconfig(ADMIN), FIELD_MANAGER)?;
        let api = Client::new(config.pinned_to(&state.place.on_loopback().apiserver_url()))?;
        // Until the server is ready, the system's own objects may be missing. A ready server answers "ok", which is not JSON.
        match api.get_path(&["readyz"], &[]).await {
            Ok(_) | Err(Error::Decode { .. }) => {}
            Err(error) => return Err(error).context("it is not ready"),
        }
        let (discovery, own) = (api.discover_all().await?, state.identity.clone());
        let uids = [(own.name.clone(), Some(own.uid.clone()))].into();
        Ok(Self { api, discovery, own, epoch: state.cluster.epoch, uids })
    }

    /// Finds the manifest's resource, and fits its namespace to the scope of that resource.
    pub fn resolve(&self, manifest: &mut Manifest) -> Result<ResourceType> {
        let found = self.resource(&manifest.key)?;
        let found =
            found.context("the cluster has no such kind: check apiVersion and kind, or add its CRD")?;
        ensure!(
            found.supports("get") && found.supports("patch"),
            "this kind cannot be applied: take it out of the file"
        );
        if !found.namespaced {
            manifest.key.namespace.clear();
        } else if manifest.key.namespace.is_empty() {
            manifest.key.namespace = "default".to_owned();
        }
        Ok(ResourceType { version: manifest.version.clone(), ..found })
    }

    /// Returns the object's resourceVersion. Nothing is sent if that is still `last`, and the manifest is the same.
    pub async fn apply(
        &mut self,
        ty: &ResourceType,
        manifest: &Manifest,
        last: Option<&String>,
    ) -> Result<String> {
        for _ in 1..limits::CONFLICT_TRIES {
            match self.try_apply(ty, manifest, last).await {
                Err(error) if error.downcast_ref().is_some_and(Error::is_conflict) => {}
                outcome => return outcome,
            }
        }
        self.try_apply(ty, manifest, last).await
    }

    async fn try_apply(
        &mut self,
        ty: &ResourceType,
        manifest: &Manifest,
        last: Option<&String>,
    ) -> Result<String> {
        let (key, live) = (&manifest.key, self.get(ty, &manifest.key).await?);
        let old = live.as_ref().map_or(Some(Claim::default()), Claim::of).with_context(|| {
            format!("it exists and is not from this folder: take it out of the file, or annotate it with {ANNOTATION}={ADOPT}")
        })?;
        let version = live.and_then(|live| live.resource_version).unwrap_or_else(|| ONLY_CREATE.to_owned());
        let mut claim = self.with_current_holders(old.clone()).await?;
        let holder = Holder { uid: self.own.uid.clone(), digest: manifest.digest.clone() };
        if let Some(winner) = claim.hold(&self.own.name, holder) {
            if claim != old {
                self.patch(ty, key, Patch::Merge(claimed(json!({}), &claim, &version))).await?;
            }
            bail!("{winner} has applied a different manifest for it: make the files equal, or remove one");
        }
        if claim == old && last == Some(&version) {
            return Ok(version);
        }
        let intent = claimed(serde_json::from_str(&manifest.json)?, &claim, &version);
        self.patch(ty, key, Patch::Apply { intent, force: true }).await
    }

    /// Withdraws this machine's hold on the object, and deletes the object if that was the last one.
    pub async fn prune(&mut self, key: &Key) -> Result<()> {
        let Some(ty) = self.resource(key)? else { return Ok(()) };
        let Some(live) = self.get(&ty, key).await? else { return Ok(()) };
        let mut claim = self.with_current_holders(Claim::of(&live).unwrap_or_default()).await?;
        if claim.holders.remove(&self.own.name).is_none() {
            return Ok(());
        }
        let wish = live.annotations.as_ref().and_then(|annotations| annotations.get(PRUNE));
        if !claim.holders.is_empty() || wish.map_or(key.holds_data(), |wish| wish != "true") {
            let version = live.resource_version.unwrap_or_default();
            return self.patch(&ty, key, Patch::Merge(claimed(json!({}), &claim, &version))).await.map(drop);
        }
        let options = DeleteOptions {
            preconditions: Some(Preconditions { uid: live.uid, resource_version: live.resource_version }),
            propagation_policy: Some("Background".to_owned()),
            ..DeleteOptions::default()
        };
        self.api.delete_untyped(&ty, &key.namespace, &key.name, &options).await?;
        tracing::warn!(object = %key, "deleted an object whose manifest was removed");
        Ok(())
    }

    fn resource(&self, key: &Key) -> Result<Option<ResourceType>> {
        let Discovery { types, stale } = &self.discovery;
        let found = types.iter().find(|ty| ty.group == key.group && ty.kind == key.kind);
        let is_down = stale.iter().any(|api| api.split('/').next() == Some(key.group.as_str()));
        ensure!(found.is_some() || !is_down, "its API does not respond: see kubectl get apiservices");
        Ok(found.cloned())
    }

    async fn get(&self, ty: &ResourceType, key: &Key) -> Result<Option<ObjectMeta>> {
        match self.api.get_metadata(ty, &key.namespace, &key.name).await {
            Ok(object) => Ok(Some(object.metadata)),
            Err(error) if error.is_unknown_resource() => {
                bail!("the cluster does not serve version {} of this kind: change apiVersion", ty.version)
            }
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    async fn patch(&self, ty: &ResourceType, key: &Key, patch: Patch) -> Result<String> {
        match self.api.patch_untyped(ty, &ObjectRef::new(&key.namespace, &key.name), &patch).await {
            Ok(object) => Ok(balsa_machinery::json::text(&object, "/metadata/resourceVersion").to_owned()),
            // The message may quote a value, and it would go into the log and the machine's record.
            Err(error) if key.kind == "Secret" && !matches!(error.code(), None | Some(404 | 409)) => {
                Err(anyhow!("it was refused: kubectl apply --server-side --dry-run=server -f FILE shows why"))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Drops the holders that have left the cluster. A machine that is only down keeps its hold.
    async fn with_current_holders(&mut self, mut claim: Claim) -> Result<Claim> {
        if std::mem::replace(&mut claim.epoch, self.epoch) != self.epoch {
            claim.holders.clear();
        }
        for name in claim.holders.keys() {
            if !self.uids.contains_key(name) {
                let record = Records { api: self.api.clone() }.get(name).await?;
                self.uids.insert(name.clone(), record.filter(|it| !it.is_removed).map(|it| it.identity.uid));
            }
        }
        claim.holders.retain(|name, holder| self.uids[name].as_ref() == Some(&holder.uid));
        Ok(claim)
    }
}

fn claimed(mut object: Value, claim: &Claim, resource_version: &str) -> Value {
    object["metadata"]["annotations"][ANNOTATION] = json!(claim).to_string().into();
    object["metadata"]["resourceVersion"] = resource_version.into();
    object
}
