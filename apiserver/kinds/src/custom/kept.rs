//! What is costly to make and used again and again, kept in bounded memory: compiled patterns, compiled rules.

use std::borrow::Borrow;
use std::collections::HashMap;
use std::hash::Hash;

use parking_lot::Mutex;

/// The most recently used values, up to a total weight. Cloning a value must be cheap.
pub(super) struct Kept<K, V> {
    most: usize,
    inner: Mutex<Inner<K, V>>,
}

struct Inner<K, V> {
    values: HashMap<K, Entry<V>>,
    weight: usize,
    /// Counts uses: an entry's `used` is the time of its last one.
    clock: u64,
}

struct Entry<V> {
    value: V,
    weight: usize,
    used: u64,
}

impl<K: Hash + Eq + Clone, V: Clone> Kept<K, V> {
    pub(super) fn new(most: usize) -> Kept<K, V> {
        Kept { most, inner: Mutex::new(Inner { values: HashMap::new(), weight: 0, clock: 0 }) }
    }

    pub(super) fn get<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let mut inner = self.inner.lock();
        inner.clock += 1;
        let now = inner.clock;
        let entry = inner.values.get_mut(key)?;
        entry.used = now;
        Some(entry.value.clone())
    }

    /// Makes room by dropping what was not used for longest. A value that is heavier than everything may be is not kept.
    pub(super) fn put(&self, key: K, value: V, weight: usize) {
        if weight > self.most {
            return;
        }
        let mut inner = self.inner.lock();
        inner.clock += 1;
        let used = inner.clock;
        let former = inner.values.insert(key, Entry { value, weight, used });
        inner.weight = inner.weight + weight - former.map_or(0, |former| former.weight);
        while inner.weight > self.most {
            let oldest = inner.values.iter().min_by_key(|(_, entry)| entry.used).map(|(key, _)| key.clone());
            let Some(dropped) = oldest.and_then(|key| inner.values.remove(&key)) else { return };
            inner.weight -= dropped.weight;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Kept;

    #[test]
    fn what_was_not_used_for_longest_goes_first() {
        let kept: Kept<&str, u8> = Kept::new(10);
        kept.put("a", 1, 4);
        kept.put("b", 2, 4);
        assert_eq!(kept.get("a"), Some(1));
        kept.put("c", 3, 4);
        assert_eq!((kept.get("a"), kept.get("b"), kept.get("c")), (Some(1), None, Some(3)));
        kept.put("a", 4, 6);
        assert_eq!((kept.get("a"), kept.get("c")), (Some(4), Some(3)));
        kept.put("huge", 5, 11);
        assert_eq!((kept.get("huge"), kept.get("a")), (None, Some(4)));
    }
}
