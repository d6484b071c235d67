//! Extended resources of device classes, which pods and ResourceClaims draw from the same entry of a quota.

use balsa_kinds::kinds::{self, Kind};
use balsa_kinds::walk::{entries, items};
use balsa_machinery::quota::{Amounts, ExtendedResources, RESOURCE_CLAIMS, add, amount_of};
use balsa_schema::error::ApiError;
use serde_json::Value;

use super::Write;
use super::plan::{Cluster, Memory, resource_of};

/// What a write and the rest of the namespace use of such entries, beyond what measuring the written kind finds.
#[derive(Default)]
pub(super) struct Shared {
    pub own: Amounts,
    pub others: Amounts,
}

impl Shared {
    pub(super) fn of(
        cluster: &Cluster<'_>,
        memory: &mut Memory,
        write: &Write<'_>,
        quota: &Value,
    ) -> Result<Shared, ApiError> {
        let is_claim = resource_of(write.kind) == RESOURCE_CLAIMS;
        let names = || entries(quota, "/spec/hard").map(|(name, _)| name);
        // A quota with scopes counts no claims.
        let has_scopes = ["/spec/scopes", "/spec/scopeSelector/matchExpressions"]
            .iter()
            .any(|list| !items(quota, list).is_empty());
        let has_extended = names().any(|name| name.starts_with("requests.") && name.contains('/'));
        if !(is_claim || write.kind.is("", "pods")) || has_scopes || !has_extended {
            return Ok(Shared::default());
        }
        let extended = ExtendedResources::of(all(cluster, "deviceclasses", "")?);
        if !names().any(|name| extended.has(name)) {
            return Ok(Shared::default());
        }
        let pods = kind("", "pods")?;
        let pod = |name: &str| cluster.reader.object(pods, cluster.namespace, name).map(|pod| pod.value());
        let mut claims = all(cluster, "resourceclaims", cluster.namespace)?;
        claims.retain(|claim| !is_claim || claim["metadata"]["name"] != write.name);
        let mut others = extended.used_by(&claims, pod, cluster.now);
        if !is_claim {
            return Ok(Shared { own: Amounts::new(), others });
        }
        claims.push(write.new.clone());
        let mut own = extended.used_by(&claims, pod, cluster.now);
        own.iter_mut().for_each(|(name, amount)| *amount = *amount - amount_of(&others, name));
        add(&mut others, &memory.of_others(cluster, pods, "", quota)?);
        Ok(Shared { own, others })
    }
}

fn all(cluster: &Cluster<'_>, plural: &str, namespace: &str) -> Result<Vec<Value>, ApiError> {
    let kind = kind(RESOURCE_CLAIMS.group, plural)?;
    cluster.reader.complete(kind)?;
    Ok(cluster.reader.objects(kind, namespace).iter().map(|object| object.value()).collect())
}

fn kind(group: &str, plural: &str) -> Result<&'static Kind, ApiError> {
    kinds::lookup_resource(group, plural).map(|kind| &**kind).ok_or_else(ApiError::unknown_resource)
}
