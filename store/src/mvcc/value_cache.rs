//! Values that were written or listed lately, by the revision that wrote them.
//!
//! A revision names one value for good, so nothing here becomes wrong. A write takes out the value that it supersedes, so a key
//! that changes often holds one entry. Each shard has two generations: a hit moves a value to the young one, and the old one is
//! dropped when the young one is full.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use crate::limits::{VALUE_CACHE_BYTES, VALUE_CACHE_LARGEST_BYTES};
use crate::revision::Revision;

const SHARDS: usize = 32;
const GENERATION_BYTES: usize = VALUE_CACHE_BYTES / SHARDS / 2;
/// The map and the allocator take about this much beside each value.
const ENTRY_BYTES: usize = 128;

#[derive(Default)]
pub struct ValueCache {
    shards: [Mutex<Shard>; SHARDS],
}

type Generation = HashMap<Revision, Bytes, BuildHasherDefault<Mixer>>;

#[derive(Default)]
struct Shard {
    /// A write copies it while a [`Snapshot`] shares it.
    young: Arc<Generation>,
    young_bytes: usize,
    old: Generation,
}

impl ValueCache {
    /// Calls `read` with the value if it is cached. A lock is held meanwhile.
    pub fn read<T>(&self, revision: Revision, read: impl FnOnce(&Bytes) -> T) -> Option<T> {
        let mut shard = self.shard(revision).lock();
        if let Some(value) = shard.young.get(&revision) {
            return Some(read(value));
        }
        let value = shard.old.remove(&revision)?;
        let result = read(&value);
        shard.insert(revision, value);
        Some(result)
    }

    /// `own` is called only if a value of this size is kept. It must not return a part of a larger buffer.
    pub fn insert(&self, revision: Revision, bytes: usize, own: impl FnOnce() -> Bytes) {
        if bytes <= VALUE_CACHE_LARGEST_BYTES {
            let value = own();
            self.shard(revision).lock().insert(revision, value);
        }
    }

    pub fn take(&self, revision: Revision) -> Option<Bytes> {
        let mut shard = self.shard(revision).lock();
        let Some(value) = Arc::make_mut(&mut shard.young).remove(&revision) else {
            return shard.old.remove(&revision);
        };
        shard.young_bytes -= weight(&value);
        Some(value)
    }

    pub fn snapshot(&self) -> Snapshot {
        Snapshot(self.shards.each_ref().map(|shard| shard.lock().young.clone()))
    }

    pub fn clear(&self) {
        self.shards.iter().for_each(|shard| *shard.lock() = Shard::default());
    }

    fn shard(&self, revision: Revision) -> &Mutex<Shard> {
        &self.shards[shard_of(revision)]
    }
}

fn shard_of(revision: Revision) -> usize {
    (revision.main as usize + revision.sub as usize) % SHARDS
}

/// The young values of one moment, which are read without a lock.
pub struct Snapshot([Arc<Generation>; SHARDS]);

impl Snapshot {
    pub fn get(&self, revision: Revision) -> Option<&Bytes> {
        self.0[shard_of(revision)].get(&revision)
    }
}

/// The bytes that a value counts for.
pub fn weight(value: &[u8]) -> usize {
    value.len() + ENTRY_BYTES
}

impl Shard {
    fn insert(&mut self, revision: Revision, value: Bytes) {
        if self.young_bytes + weight(&value) > GENERATION_BYTES {
            self.old = Arc::unwrap_or_clone(std::mem::take(&mut self.young));
            self.young_bytes = 0;
        }
        self.young_bytes += weight(&value);
        Arc::make_mut(&mut self.young).insert(revision, value);
    }
}

/// Values stay out of logs.
impl std::fmt::Debug for ValueCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ValueCache")
    }
}

/// The store counts revisions itself, so they need no keyed hash.
#[derive(Default)]
struct Mixer(u64);

impl Hasher for Mixer {
    fn finish(&self) -> u64 {
        self.0.rotate_left(26)
    }

    fn write(&mut self, bytes: &[u8]) {
        bytes.iter().for_each(|byte| self.write_u64((*byte).into()));
    }

    fn write_u32(&mut self, number: u32) {
        self.write_u64(number.into());
    }

    fn write_u64(&mut self, number: u64) {
        self.0 = self.0.wrapping_add(number).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_is_bounded_and_keeps_what_is_read() {
        let (cache, value) = (ValueCache::default(), Bytes::from(vec![7; 4096]));
        let revisions = || (0..3 * VALUE_CACHE_BYTES / value.len()).map(|main| Revision::new(main as i64, 0));
        for revision in revisions() {
            cache.insert(revision, value.len(), || value.clone());
            assert_eq!(cache.read(Revision::new(0, 0), Bytes::len), Some(value.len()));
        }
        let kept = cache.shards.iter().map(Mutex::lock).map(|shard| shard.young.len() + shard.old.len());
        assert!(kept.sum::<usize>() * weight(&value) <= VALUE_CACHE_BYTES);
    }

    #[test]
    fn updates_of_one_key_evict_nothing() {
        let (cache, value) = (ValueCache::default(), Bytes::from(vec![7; 4096]));
        cache.insert(Revision::new(0, 0), value.len(), || value.clone());
        for main in 2..3 * (VALUE_CACHE_BYTES / value.len()) as i64 {
            assert_eq!(cache.take(Revision::new(main - 1, 0)).is_some(), main > 2);
            cache.insert(Revision::new(main, 0), value.len(), || value.clone());
        }
        assert_eq!(cache.take(Revision::new(0, 0)), Some(value));
    }
}
