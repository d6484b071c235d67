//! Holds Services and endpoint slices as JSON, and decodes one when it is read.
//!
//! Every node has all of them and reads few. A decoded object takes some kilobytes, a packed one some hundred bytes.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::marker::PhantomData;
use std::net::IpAddr;
use std::sync::Arc;

use balsa_client::{ObjectKey, Store};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Finds slices by `namespace/service`.
pub const BY_SERVICE: &str = "service";
/// Finds services by ClusterIP, and slices by endpoint address. This is a scan: an index would outweigh the objects.
pub const BY_ADDRESS: &str = "address";

/// Each value of a store's index costs 600 bytes, so Services share this many values.
const BUCKETS: u64 = 512;

pub struct Packed<K> {
    json: Box<[u8]>,
    /// `namespace/name` of the Service; empty for a slice without one.
    pub(super) service: Arc<str>,
    addresses: Box<[IpAddr]>,
    kind: PhantomData<K>,
}

impl<K: Serialize + DeserializeOwned> Packed<K> {
    pub(super) fn new(object: &K, service: &str, addresses: &[IpAddr]) -> Self {
        let json = serde_json::to_vec(object).expect("an API object has only text keys");
        Self {
            json: json.as_slice().into(),
            service: service.into(),
            addresses: addresses.into(),
            kind: PhantomData,
        }
    }

    /// Fails only for a value that does not survive its own encoding.
    pub fn unpack(&self) -> Option<Arc<K>> {
        serde_json::from_slice(&self.json).ok().map(Arc::new)
    }

    pub fn namespace(&self) -> &str {
        self.service.split('/').next().unwrap_or_default()
    }

    pub(super) fn buckets(&self) -> Vec<String> {
        vec![bucket(&self.service)]
    }
}

/// Reads like a [`Store`] of decoded objects.
pub struct PackedStore<K>(Store<Packed<K>>);

impl<K> From<Store<Packed<K>>> for PackedStore<K> {
    fn from(store: Store<Packed<K>>) -> Self {
        Self(store)
    }
}

impl<K: Serialize + DeserializeOwned + 'static> PackedStore<K> {
    #[cfg(test)]
    pub(crate) fn fixed(objects: Vec<(ObjectKey, K)>, pack: fn(K) -> Packed<K>) -> Self {
        let objects = objects.into_iter().map(|(key, object)| (key, pack(object))).collect();
        Self(Store::fixed(objects, vec![(BY_SERVICE, Arc::new(Packed::buckets))]))
    }

    pub fn get(&self, key: &ObjectKey) -> Option<Arc<K>> {
        self.0.get(key)?.unpack()
    }

    /// `name` is [`BY_SERVICE`] or [`BY_ADDRESS`].
    pub fn by_index(&self, name: &'static str, value: &str) -> Vec<Arc<K>> {
        let mut found;
        if name == BY_ADDRESS {
            let Ok(address) = value.parse() else { return Vec::new() };
            found = self.0.list();
            found.retain(|packed| packed.addresses.contains(&address));
        } else {
            found = self.0.by_index(name, &bucket(value));
            found.retain(|packed| &*packed.service == value);
        }
        found.iter().filter_map(|packed| packed.unpack()).collect()
    }

    pub(crate) fn has_namespace(&self, namespace: &str) -> bool {
        self.0.list().iter().any(|packed| packed.namespace() == namespace)
    }

    pub(super) fn service_names(&self) -> Vec<Arc<str>> {
        self.0.list().iter().map(|packed| packed.service.clone()).collect()
    }

    pub fn is_synced(&self) -> bool {
        self.0.is_synced()
    }

    pub fn revision(&self) -> u64 {
        self.0.revision()
    }
}

fn bucket(service: &str) -> String {
    (BuildHasherDefault::<DefaultHasher>::new().hash_one(service) % BUCKETS).to_string()
}
