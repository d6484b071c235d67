//! Compiles all policies or webhook configurations of the cluster, and compiles them again when one of them changes.

use std::sync::Arc;

use balsa_kinds::kinds::{self, Kind};
use balsa_schema::error::ApiError;
use parking_lot::RwLock;
use serde_json::Value;

use crate::cache::Reader;

pub struct Followed<T, const N: usize> {
    kinds: [&'static Kind; N],
    make: Box<dyn Fn([Vec<Value>; N]) -> T + Send + Sync>,
    known: RwLock<Option<Known<T, N>>>,
}

struct Known<T, const N: usize> {
    /// Of the kinds in the cache.
    versions: [u64; N],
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
        Followed { kinds, make: Box::new(make), known: RwLock::new(None) }
    }

    pub fn current(&self, reader: &dyn Reader) -> Result<Arc<T>, ApiError> {
        // Read before the objects: a change between the two is then made twice, never missed.
        let versions = self.kinds.map(|kind| reader.version(kind));
        if let Some(known) = self.known.read().as_ref().filter(|known| known.versions == versions) {
            return Ok(known.made.clone());
        }
        // An unreadable policy might refuse this very request, so the request fails.
        self.kinds.iter().try_for_each(|kind| reader.complete(kind))?;
        let objects = self.kinds.map(|kind| -> Vec<Value> {
            reader.list(kind, "").iter().map(|object| object.value()).collect()
        });
        let made = Arc::new((self.make)(objects));
        *self.known.write() = Some(Known { versions, made: made.clone() });
        Ok(made)
    }
}
