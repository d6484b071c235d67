//! Each API server holds a Lease in `kube-system` while it lives, and removes the expired ones of other servers.
//!
//! Source: KEP-1965, the feature gate `APIServerIdentity`.

use balsa_base::flags::kubernetes::Gate;
use balsa_kinds::walk::{int, text};
use balsa_machinery::names;
use balsa_schema::error::ApiError;
use jiff::Timestamp;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::{amend, ensure, target};
use crate::cache::Reader;
use crate::limits;
use crate::operations::delete::delete;
use crate::pipeline::{Api, Target, Writer};
use crate::request::{DeleteOptions, Preconditions};

const LABEL: &str = "apiserver.kubernetes.io/identity";
const COMPONENT: &str = "kube-apiserver";

pub struct Identity {
    /// The name of the lease. A stock server on the same host has the same, so one takes over from the other.
    pub(crate) name: String,
    host: String,
    /// Differs from start to start.
    holder: String,
}

impl Identity {
    pub fn of_host(host: String) -> Identity {
        let mut hash = Sha256::new();
        for part in [host.as_str(), COMPONENT] {
            hash.update((part.len() as u16).to_be_bytes());
            hash.update(part);
        }
        let hash = data_encoding::BASE32_NOPAD.encode(&hash.finalize()[..16]);
        let name = format!("apiserver-{}", hash.to_lowercase());
        Identity { holder: format!("{name}_{}", uuid::Uuid::new_v4()), name, host }
    }

    fn lease(&self, now: Timestamp) -> Value {
        let mut labels = json!({ LABEL: COMPONENT });
        if names::label_value(&self.host).is_empty() {
            labels["kubernetes.io/hostname"] = self.host.as_str().into();
        }
        json!({
            "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
            "metadata": { "name": self.name, "labels": labels },
            "spec": {
                "holderIdentity": self.holder, "leaseDurationSeconds": limits::IDENTITY_LEASE_SECONDS,
                "renewTime": format!("{now:.6}"),
            },
        })
    }
}

pub(super) async fn refresh(api: &Api, identity: &Identity) -> Result<(), ApiError> {
    if !api.features.is_on(Gate::ApiServerIdentity) {
        return Ok(());
    }
    let now = Timestamp::now();
    let own = target("coordination.k8s.io", "v1", "leases", "kube-system", &identity.name)?;
    // Servers on one host share the lease, so the holder is replaced only at the start and with a renewal.
    let is_fresh = |lease: Value| {
        api.is_bootstrapped()
            && age_seconds(&lease, now).is_some_and(|age| age < limits::IDENTITY_RENEWAL_SECONDS)
    };
    match api.guess_object(&own).await? {
        None => ensure(api, &own, identity.lease(now)).await.map(drop)?,
        Some(lease) if is_fresh(lease.value()) => {}
        Some(_) => amend(api, &own, &identity.lease(now)).await?,
    }
    remove_expired(api, &own, now).await;
    Ok(())
}

async fn remove_expired(api: &Api, own: &Target, now: Timestamp) {
    for lease in api.cache.objects(&own.kind, &own.namespace) {
        if lease.labels().get(LABEL).is_none_or(|value| value != COMPONENT)
            || !is_expired(&lease.value(), now)
        {
            continue;
        }
        // A lease that has been renewed meanwhile fails the precondition.
        let preconditions = Preconditions { uid: None, resource_version: Some(lease.revision.to_string()) };
        let options = DeleteOptions { preconditions, ..DeleteOptions::default() };
        if let Err(error) =
            delete(api, &own.named(&own.namespace, &lease.name), &Writer::apiserver(), &options).await
            && !error.is_conflict()
            && !error.is_not_found()
        {
            tracing::warn!(%error, "cannot remove the expired lease of an API server");
        }
    }
}

fn is_expired(lease: &Value, now: Timestamp) -> bool {
    age_seconds(lease, now)
        .zip(int(lease, "/spec/leaseDurationSeconds"))
        .is_some_and(|(age, life)| age > life)
}

fn age_seconds(lease: &Value, now: Timestamp) -> Option<i64> {
    Some(now.duration_since(text(lease, "/spec/renewTime").parse().ok()?).as_secs())
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_name_is_the_one_that_a_stock_server_takes() {
        assert_eq!(super::Identity::of_host("vm".into()).name, "apiserver-wlv32tlttr4jl3gtroqexyxapa");
    }
}
