//! Loads what the renewal of a Lease needs, before all else. Filling the cache of a large cluster takes longer than a Lease lasts.

use std::sync::atomic::Ordering;

use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;

use super::{Cache, joining};
use crate::limits::FILL_PAGE_KEYS;
use crate::storage::{Store, prefix_end};

fn is_early(kind: &Kind) -> bool {
    kind.is("", "namespaces")
        || kind.is("", "resourcequotas")
        || matches!(
            kind.group.as_str(),
            "rbac.authorization.k8s.io" | "admissionregistration.k8s.io" | "flowcontrol.apiserver.k8s.io"
        )
}

impl Cache {
    /// These objects do not change until the cache is filled.
    pub(crate) async fn load_early(&self, store: &Store) -> Result<(), ApiError> {
        let prefix = store.prefix().as_bytes();
        if self.is_filled()
            || store.range(prefix.into(), prefix_end(prefix), 1, 0).await.map_err(ApiError::internal)?.count
                <= FILL_PAGE_KEYS as u64
        {
            return Ok(());
        }
        let mut early =
            Vec::from_iter(self.resources().values().filter(|resource| is_early(&resource.kind)).cloned());
        // A fixed order lets the simulator replay a run.
        early.sort_by_key(|resource| resource.prefix.clone());
        let snapshots =
            futures::future::try_join_all(early.iter().map(|resource| joining::read(store, resource)))
                .await?;
        early.iter().zip(snapshots).for_each(|(resource, snapshot)| resource.reset(snapshot));
        self.inner.has_early_kinds.store(true, Ordering::Release);
        Ok(())
    }

    pub(crate) fn has_only_early_kinds(&self) -> bool {
        self.inner.has_early_kinds.load(Ordering::Acquire) && !self.is_filled()
    }

    /// A policy on Leases must not take its parameters for absent.
    pub(super) fn require_loaded(&self, kind: &Kind) -> Result<(), ApiError> {
        if self.has_only_early_kinds() && !is_early(kind) {
            return Err(ApiError::service_unavailable(format!(
                "the API server has not loaded {} yet; try again",
                kind.plural
            )));
        }
        Ok(())
    }
}
