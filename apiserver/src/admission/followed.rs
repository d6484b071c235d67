//! Compiles all policies or webhook configurations of the cluster, and compiles them again when one of them changes.

use std::sync::Arc;

use balsa_kinds::kinds::{self, Kind};
use balsa_schema::error::ApiError;
use parking_lot::RwLock;
use serde_json::Value;

use super::AdmissionContext;

pub struct Followed<T, const N: usize> {
    kinds: [&'static Kind; N],
    make: Box<dyn Fn([Vec<Value>; N]) -> T + Send + Sync>,
    known: RwLock<Option<Known<T, N>>>,
    of_manifests: RwLock<Option<Known<T, N>>>,
}

struct Known<T, const N: usize> {
    /// Of the manifests, and of the kinds in the cache.
    versions: (u64, [u64; N]),
    made: Arc<T>,
}

impl<T, const N: usize> Followed<T, N> {
    /// `plurals` are of `admissionregistration.k8s.io/v1`.
    pub fn new(
        plurals: [&str; N],
        make: impl Fn([Vec<Value>; N]) -> T + Send + Sync + 'static,
    ) -> Followed<T, N> {
        let kind = |plural| kinds::lookup("admissionregistration.k8s.io", "v1", plural);
        let kinds = plurals.map(|plural| &**kind(plural).expect("the table holds the kinds of admission"));
        Followed { kinds, make: Box::new(make), known: RwLock::new(None), of_manifests: RwLock::new(None) }
    }

    /// Only manifests apply to policies and webhook configurations themselves: else a wrong one could not be removed.
    pub fn current(&self, ctx: &AdmissionContext<'_>) -> Result<Arc<T>, ApiError> {
        let is_exempt = ctx.kind.group == "admissionregistration.k8s.io" && ctx.kind.custom.is_none();
        let (slot, reader) =
            if is_exempt { (&self.of_manifests, None) } else { (&self.known, Some(ctx.reader)) };
        let manifests = &ctx.config.manifests;
        // Read before the objects: a change between the two is then made twice, never missed.
        let versions =
            (manifests.version(), self.kinds.map(|kind| reader.map_or(0, |reader| reader.version(kind))));
        if let Some(known) = slot.read().as_ref().filter(|known| known.versions == versions) {
            return Ok(known.made.clone());
        }
        let mut objects = self.kinds.map(|kind| manifests.of(kind));
        if let Some(reader) = reader {
            for (kind, objects) in self.kinds.iter().zip(&mut objects) {
                // An unreadable policy might refuse this very request, so the request fails.
                reader.complete(kind)?;
                objects.extend(reader.objects(kind, "").iter().map(|object| object.value()));
            }
        }
        let made = Arc::new((self.make)(objects));
        *slot.write() = Some(Known { versions, made: made.clone() });
        Ok(made)
    }
}
