//! Releases the node ports and cluster IPs that kube-apiserver or etcdctl left claimed when they removed a Service.
//!
//! The cache only finds candidates. A claim goes after a linearizable read of its Service, and only if it is unchanged since before.

use balsa_kinds::kinds::{self, Kind};
use balsa_kinds::walk::{items, text};
use jiff::Timestamp;

use super::holdings::{Held, held_by};
use super::{Allocator, address};
use crate::cache::object::ApiObject;
use crate::limits::{CLAIM_GRACE, CLAIM_REPAIR_INTERVAL};
use crate::storage::{Claims, Guard, Store, StoreError, prefix_end};

struct Claim {
    held: Held,
    key: String,
    revision: u64,
    namespace: String,
    service: String,
}

impl Allocator {
    /// Never returns.
    pub(crate) async fn keep_repaired(&self, store: &Store) {
        loop {
            if let Err(error) = Box::pin(self.repair(store)).await {
                tracing::warn!(%error, "cannot look for node ports and cluster IPs without a Service");
            }
            tokio::time::sleep(CLAIM_REPAIR_INTERVAL).await;
        }
    }

    async fn repair(&self, store: &Store) -> Result<(), StoreError> {
        let Some(services) = kinds::lookup("", "v1", "services") else { return Ok(()) };
        let mut claims = self.unheld_ports(store).await?;
        claims.extend(self.unheld_addresses());
        for claim in claims {
            if !self.is_abandoned(store, services, &claim).await? {
                continue;
            }
            match store.delete(&Guard { key: &claim.key, revision: claim.revision }, &Claims::default()).await
            {
                Ok(_) => tracing::info!(key = claim.key, "released a claim without a Service"),
                Err(StoreError::Conflict { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    async fn unheld_ports(&self, store: &Store) -> Result<Vec<Claim>, StoreError> {
        let prefix = self.ports_prefix();
        let page = store
            .range(prefix.clone().into_bytes(), prefix_end(prefix.as_bytes()), u16::MAX.into(), 0)
            .await?;
        let holdings = self.holdings();
        let claims = page.kvs.iter().filter_map(|stored| {
            let key = str::from_utf8(&stored.key).ok()?;
            let held = Held::Port(key.strip_prefix(&prefix)?.parse().ok()?);
            let (namespace, service) = str::from_utf8(&stored.value).ok()?.split_once('/')?;
            (!holdings.contains(&held)).then(|| Claim {
                held,
                key: key.to_owned(),
                revision: stored.mod_revision.cast_unsigned(),
                namespace: namespace.to_owned(),
                service: service.to_owned(),
            })
        });
        Ok(claims.collect())
    }

    fn unheld_addresses(&self) -> Vec<Claim> {
        let kind = kinds::lookup("networking.k8s.io", "v1", "ipaddresses");
        let mut objects = kind.map(|kind| self.reader.objects(kind, "")).unwrap_or_default();
        {
            let holdings = self.holdings();
            objects.retain(|object| !holdings.contains(&Held::Address(object.name.clone())));
        }
        objects.iter().filter_map(|object| self.claim_of(object)).collect()
    }

    /// Returns `None` for an IPAddress that somebody else manages, or whose Service may be about to appear.
    fn claim_of(&self, object: &ApiObject) -> Option<Claim> {
        let value = object.value();
        let created: Timestamp = text(&value, "/metadata/creationTimestamp").parse().ok()?;
        let is_ours = value["metadata"]["labels"][address::MANAGER_LABEL] == address::MANAGER
            && text(&value, "/spec/parentRef/group").is_empty()
            && text(&value, "/spec/parentRef/resource") == "services"
            && items(&value, "/metadata/finalizers").is_empty();
        (is_ours && created < Timestamp::now() - CLAIM_GRACE).then(|| Claim {
            held: Held::Address(object.name.clone()),
            key: self.address_key(&object.name),
            revision: object.revision,
            namespace: text(&value, "/spec/parentRef/namespace").to_owned(),
            service: text(&value, "/spec/parentRef/name").to_owned(),
        })
    }

    async fn is_abandoned(&self, store: &Store, services: &Kind, claim: &Claim) -> Result<bool, StoreError> {
        let Some(prefix) = services.prefix() else { return Ok(false) };
        let Some(stored) = store.get(&store.key(prefix, &claim.namespace, &claim.service)).await? else {
            return Ok(true);
        };
        let cached = self.reader.object(services, &claim.namespace, &claim.service);
        Ok(cached.is_some_and(|cached| {
            cached.revision == stored.revision && !held_by(&cached.value()).contains(&claim.held)
        }))
    }
}
