//! Keeps the objects of a large table as packed JSON, and only the recently used ones decoded.
//!
//! A decoded pod takes some 9 kB and its JSON a sixth of that. Most pods of a large cluster are not read for hours.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use balsa_base::packing::{self, Packer};
use balsa_client::Resource;
use bytes::Bytes;
use parking_lot::Mutex;

use crate::limits::DECODED_ROWS;

/// How a table stores an object. A pointer, so that an encoder is compiled only for the kinds that are packed.
pub type StoreFn<K> = fn(&Decoded<K>, Arc<K>) -> Stored<K>;

pub enum Stored<K> {
    Plain(Arc<K>),
    Packed(Arc<Packed<K>>),
}

pub struct Packed<K> {
    json: Json,
    /// A pointer, so that a crate that only reads tables compiles no decoder.
    decode: fn(&[u8]) -> Arc<K>,
    decoded: Mutex<Option<Arc<K>>>,
}

enum Json {
    Whole(Bytes),
    Difference(packing::Packed),
}

/// The packed objects that are decoded now, oldest first.
pub struct Decoded<K>(Mutex<Recent<K>>);

struct Recent<K> {
    rows: VecDeque<Weak<Packed<K>>>,
    largest_read: usize,
    packer: Packer,
}

impl<K: Resource> Decoded<K> {
    pub fn new() -> Self {
        Self(Mutex::new(Recent { rows: VecDeque::new(), largest_read: 0, packer: Packer::default() }))
    }

    pub fn pack(&self, object: Arc<K>) -> Stored<K> {
        // The copy has no spare room.
        let json =
            Bytes::copy_from_slice(&serde_json::to_vec(&*object).expect("an object of the API is JSON"));
        let json =
            self.0.lock().packer.pack(&json, std::iter::empty()).map_or(Json::Whole(json), Json::Difference);
        let packed = Arc::new(Packed { json, decode, decoded: Mutex::new(Some(object)) });
        self.keep(&packed);
        Stored::Packed(packed)
    }

    pub fn read(&self, stored: &Stored<K>) -> Arc<K> {
        let packed = match stored {
            Stored::Plain(object) => return object.clone(),
            Stored::Packed(packed) => packed,
        };
        if let Some(object) = &*packed.decoded.lock() {
            return object.clone();
        }
        let object = match &packed.json {
            Json::Whole(json) => (packed.decode)(json),
            Json::Difference(json) => (packed.decode)(&json.unpack()),
        };
        *packed.decoded.lock() = Some(object.clone());
        self.keep(packed);
        object
    }

    /// Makes room for a read of so many rows. Otherwise each plan of a huge workload would decode all its pods again.
    pub fn expect_read(&self, rows: usize) {
        let largest = &mut self.0.lock().largest_read;
        *largest = rows.max(*largest);
    }

    fn keep(&self, packed: &Arc<Packed<K>>) {
        let mut recent = self.0.lock();
        recent.rows.push_back(Arc::downgrade(packed));
        if recent.rows.len() > DECODED_ROWS + 2 * recent.largest_read
            && let Some(oldest) = recent.rows.pop_front().and_then(|row| row.upgrade())
        {
            *oldest.decoded.lock() = None;
        }
    }
}

fn decode<K: Resource>(json: &[u8]) -> Arc<K> {
    let mut object: K = serde_json::from_slice(json).expect("`pack` wrote this JSON");
    super::trim::any(&mut object);
    Arc::new(object)
}

#[cfg(test)]
mod tests {
    use balsa_client::ObjectKey;
    use k8s_openapi::api::core::v1::Pod;

    use super::*;
    use crate::object::meta_of;
    use crate::reconcile::world::World;

    #[test]
    fn an_unused_pod_is_freed_and_reads_the_same_later_and_a_large_set_is_decoded_once() {
        let table = World::new(Default::default()).pods;
        let pod = |number: usize| {
            Arc::new(Pod { metadata: meta_of(&ObjectKey::new("a", number.to_string())), ..Pod::default() })
        };
        let pods: Vec<_> = (0..DECODED_ROWS + 10).map(pod).collect();
        pods.iter().for_each(|pod| assert_eq!(table.apply(pod.clone(), Default::default()), None));
        assert_eq!(pods.iter().filter(|pod| Arc::strong_count(pod) == 1).count(), 10);
        assert_eq!(table.get("a", "0"), Some(pod(0)));
        assert_eq!(table.remove(&pod(1)), Some(pod(1)));
        assert!(table.list().iter().zip(table.list()).all(|(first, second)| Arc::ptr_eq(first, &second)));
    }
}
