//! Lets equal values share one allocation, such as the labels of the pods of a replica set.

use std::collections::HashSet;
use std::hash::Hash;
use std::sync::Arc;

use parking_lot::Mutex;

pub struct Interner<T>(Mutex<HashSet<Arc<T>>>);

impl<T> Default for Interner<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Hash + Eq> Interner<T> {
    pub fn share(&self, value: T) -> Arc<T> {
        let mut known = self.0.lock();
        if let Some(found) = known.get(&value) {
            return found.clone();
        }
        // Unused values go before the set would grow. The new room spreads the cost over as many later calls.
        if known.len() == known.capacity() {
            known.retain(|value| Arc::strong_count(value) > 1);
            let used = known.len();
            known.reserve(used);
        }
        let value = Arc::new(value);
        known.insert(value.clone());
        value
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_stays_only_while_it_is_used() {
        let interner = Interner::default();
        let used = interner.share(0);
        (1..1000).for_each(|value| drop(interner.share(value)));
        assert!(Arc::ptr_eq(&used, &interner.share(0)));
        assert!(interner.0.lock().len() < 20);
    }
}
