//! A cache for tests: objects put by hand, one revision per change.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_kinds::kinds::{self, Kind};
use futures::FutureExt;
use parking_lot::Mutex;
use serde_json::Value;
use smol_str::SmolStr;

use crate::cache::{ApiObject, Reader};

/// The answer of an authorizer or authenticator that asks nobody outside of this process.
pub fn now<T>(answer: impl Future<Output = T>) -> T {
    answer.now_or_never().expect("nobody outside is asked")
}

#[derive(Default)]
pub struct FakeReader {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    revision: u64,
    objects: BTreeMap<(SmolStr, String, String), Arc<ApiObject>>,
    /// By plural.
    versions: BTreeMap<SmolStr, u64>,
}

impl FakeReader {
    pub fn put(&self, plural: &str, object: &Value) {
        let group =
            object["apiVersion"].as_str().and_then(|text| text.split_once('/')).map_or("", |parts| parts.0);
        let kind = kinds::lookup(group, "v1", plural).expect("known kind");
        let mut state = self.state.lock();
        state.revision += 1;
        let revision = state.revision;
        let bytes = serde_json::to_vec(object).expect("JSON").into();
        let cached = ApiObject::decode(kind, bytes, revision).expect("object with metadata");
        let key = (kind.plural.clone(), cached.namespace.to_string(), cached.name.to_string());
        state.objects.insert(key, Arc::new(cached));
        state.versions.insert(kind.plural.clone(), revision);
    }

    pub fn remove(&self, plural: &'static str, namespace: &str, name: &str) {
        let mut state = self.state.lock();
        state.revision += 1;
        let revision = state.revision;
        state
            .objects
            .remove(&(SmolStr::new_static(plural), namespace.to_owned(), name.to_owned()))
            .expect("was there");
        state.versions.insert(SmolStr::new_static(plural), revision);
    }
}

impl Reader for FakeReader {
    crate::cache::released_reads!();

    fn object(&self, kind: &Kind, namespace: &str, name: &str) -> Option<Arc<ApiObject>> {
        let key = (kind.plural.clone(), namespace.to_owned(), name.to_owned());
        self.state.lock().objects.get(&key).cloned()
    }

    fn objects(&self, kind: &Kind, namespace: &str) -> Vec<Arc<ApiObject>> {
        let state = self.state.lock();
        let matching = state.objects.iter().filter(|((plural, in_namespace, _), _)| {
            *plural == kind.plural && (namespace.is_empty() || in_namespace == namespace)
        });
        matching.map(|(_, object)| object.clone()).collect()
    }

    fn version(&self, kind: &Kind) -> u64 {
        self.state.lock().versions.get(&kind.plural).copied().unwrap_or(0)
    }
}
