//! The writes to resource claims: allocating and reserving one for a pod, and undoing that.

use balsa_client::{DeleteOptions, Error, ObjectKey, ObjectRef, Patch, Resource};
use balsa_controller_runtime::object::{api_time, has_finalizer, is_deleting, revision_of, uid_of};
use balsa_controller_runtime::pod::node_name;
use balsa_controller_runtime::reconcile::world::action::Severity;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::resource::v1::{AllocationResult, ResourceClaim};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Preconditions;
use serde_json::json;

use super::{Actor, Failure, Outcome};
use crate::devices::{Grant, allocation, extended};
use crate::facts::PodFacts;
use crate::limits::{CLAIM_WRITE_PAUSE, CLAIM_WRITE_TRIES};

/// Keeps an allocated claim until the resource claim controller has freed its devices.
const FINALIZER: &str = "resource.kubernetes.io/delete-protection";

impl Actor {
    pub(super) async fn grant(&self, pod: &PodFacts, grant: &Grant) -> Outcome {
        let mut claim = ResourceClaim::clone(&grant.claim);
        if grant.mappings.is_some() {
            claim.metadata.finalizers = Some(vec![FINALIZER.to_owned()]);
            claim = self.client.create(&claim).await?;
        }
        let claim = self.reserve_claim(pod, grant, claim).await?;
        if let Some(mappings) = &grant.mappings {
            let status = json!({ "resourceClaimName": grant.key.name, "requestMappings": mappings });
            self.patch_status::<Pod>(&pod.key, &pod.uid, json!({ "extendedResourceClaimStatus": status }))
                .await?;
        }
        if allocation::is_prepared(&claim) == Ok(false) {
            let message = format!("waiting for binding conditions for devices of claim {}", grant.key.name);
            self.note(pod, Severity::Normal, "BindingConditionsPending", message);
        }
        Ok(revision_of(&claim.metadata))
    }

    /// Reads from the server, since the write that it undoes may have ended at any point.
    pub(super) async fn release(&self, pod: &PodFacts, grant: &Grant) -> Result<(), Error> {
        // A binding that seemed to fail may have been stored; the pod then runs with these devices.
        let present =
            self.find::<Pod>(&pod.key).await?.filter(|present| *uid_of(&present.metadata) == *pod.uid);
        if present.is_some_and(|present| !node_name(&present).is_empty()) {
            return Ok(());
        }
        let Some(mut claim) = self.find::<ResourceClaim>(&grant.key).await? else { return Ok(()) };
        let is_own = extended::owner(&claim) == Some(&pod.uid);
        if !is_own && claim.metadata.uid != grant.claim.metadata.uid {
            return Ok(());
        }
        let is_idle = allocation::consumers(&claim).iter().all(|user| *user.uid == *pod.uid);
        if is_idle && allocation::of(&claim).is_some() {
            let patch = json!({ "status": { "allocation": null, "reservedFor": null, "devices": null } });
            claim = self.patch_unchanged(&claim, "status", patch).await?;
        } else if allocation::is_reserved_for(&claim, &pod.uid) {
            let status = json!({ "reservedFor": [{ "$patch": "delete", "uid": pod.uid }] });
            claim = self.patch_unchanged(&claim, "status", json!({ "status": status })).await?;
        }
        if is_own && is_idle { self.delete_claim(&grant.key, claim).await } else { Ok(()) }
    }

    async fn reserve_claim(
        &self,
        pod: &PodFacts,
        grant: &Grant,
        mut claim: ResourceClaim,
    ) -> Result<ResourceClaim, Failure> {
        let uid = claim.metadata.uid.clone();
        let changed = |how: &str| Err(format!("claim {} got {how} in the meantime", grant.key).into());
        for _ in 0..CLAIM_WRITE_TRIES {
            match allocation::of(&claim) {
                _ if is_deleting(&claim.metadata) || claim.metadata.uid != uid => return changed("deleted"),
                Some(other) if !allocation::is_same(other, &grant.allocation) => {
                    return changed("allocated elsewhere");
                }
                None if !grant.is_new => return changed("deallocated elsewhere"),
                Some(_) | None => {}
            }
            match self.write_claim(pod, grant, claim).await {
                Err(error) if error.is_conflict() => tokio::time::sleep(CLAIM_WRITE_PAUSE).await,
                result => return Ok(result?),
            }
            claim = self.client.get(&grant.key.namespace, &grant.key.name).await?;
        }
        changed("changed again and again")
    }

    async fn write_claim(
        &self,
        pod: &PodFacts,
        grant: &Grant,
        mut claim: ResourceClaim,
    ) -> Result<ResourceClaim, Error> {
        let users = json!([{ "resource": "pods", "name": pod.key.name, "uid": pod.uid }]);
        // The pods that share a claim join it without conflicts. Each checks the allocation again before it is bound.
        if allocation::of(&claim).is_some() {
            return self
                .patch_status(&grant.key, uid_of(&claim.metadata), json!({ "reservedFor": users }))
                .await;
        }
        if !has_finalizer(&claim.metadata, FINALIZER) {
            // A strategic patch would reorder the keys of a driver's parameters, which stock takes for a change of the spec.
            let mut finalizers = claim.metadata.finalizers.unwrap_or_default();
            finalizers.push(FINALIZER.to_owned());
            let meta =
                json!({ "finalizers": finalizers, "resourceVersion": claim.metadata.resource_version });
            let object = ObjectRef::new(&grant.key.namespace, &grant.key.name);
            claim = self.client.patch(&object, &Patch::Merge(json!({ "metadata": meta }))).await?;
        }
        let allocation_timestamp = Some(api_time(Timestamp::now()));
        let stamped = AllocationResult { allocation_timestamp, ..grant.allocation.clone() };
        let status = json!({ "allocation": stamped, "reservedFor": users });
        self.patch_unchanged(&claim, "status", json!({ "status": status })).await
    }

    async fn delete_claim(&self, key: &ObjectKey, mut claim: ResourceClaim) -> Result<(), Error> {
        claim.metadata.finalizers.get_or_insert_default().retain(|name| name != FINALIZER);
        let meta = self.client.update(&claim).await?.metadata;
        let preconditions = Some(Preconditions { uid: meta.uid, resource_version: meta.resource_version });
        let options = DeleteOptions { preconditions, ..DeleteOptions::default() };
        match self.client.delete::<ResourceClaim>(&key.namespace, &key.name, &options).await {
            Err(error) if error.is_not_found() => Ok(()),
            result => result,
        }
    }

    async fn find<K: Resource>(&self, key: &ObjectKey) -> Result<Option<K>, Error> {
        match self.client.get(&key.namespace, &key.name).await {
            Err(error) if error.is_not_found() => Ok(None),
            result => result.map(Some),
        }
    }
}
