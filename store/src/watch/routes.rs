//! From a changed key to the watchers of it: a map for single keys, an interval search for ranges.
//!
//! Watchers of one range share an entry, so the search grows with the number of *different* ranges.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bytes::Bytes;

use super::intervals::Intervals;
use super::watcher::{Token, Watcher};
use crate::mvcc::KeyRange;

type Group = BTreeMap<Token, Arc<Watcher>>;

#[derive(Debug, Default)]
pub struct Routes {
    exact: HashMap<Bytes, Group>,
    ranges: Intervals<Group>,
}

impl Routes {
    pub fn insert(&mut self, watcher: Arc<Watcher>) {
        let (range, token) = (watcher.range.clone(), watcher.token);
        if range.is_single() {
            self.exact.entry(Bytes::copy_from_slice(range.start())).or_default().insert(token, watcher);
        } else if let Some(group) = self.ranges.get_mut(&range) {
            group.insert(token, watcher);
        } else {
            self.ranges.insert(range, Group::from([(token, watcher)]));
        }
    }

    pub fn remove(&mut self, range: &KeyRange, token: Token) -> Option<Arc<Watcher>> {
        let group =
            if range.is_single() { self.exact.get_mut(range.start()) } else { self.ranges.get_mut(range) }?;
        let removed = group.remove(&token);
        if group.is_empty() {
            if range.is_single() {
                self.exact.remove(range.start());
            } else {
                self.ranges.remove(range);
            }
        }
        removed
    }

    pub fn drain(&mut self) -> Vec<Arc<Watcher>> {
        let Self { exact, ranges } = std::mem::take(self);
        exact.into_values().chain(ranges.into_values()).flat_map(Group::into_values).collect()
    }

    /// Every watcher whose range holds the key.
    pub fn visit(&self, key: &[u8], mut visit: impl FnMut(&Arc<Watcher>)) {
        self.exact.get(key).into_iter().flat_map(Group::values).for_each(&mut visit);
        self.ranges.visit(key, |group| group.values().for_each(&mut visit));
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn finds_exactly_the_ranges_that_hold_the_key(
            ranges in proptest::collection::vec((0u8..20, 0u8..22), 0..40), removed in proptest::collection::vec(any::<bool>(), 40), key in 0u8..22,
        ) {
            let inbox = Arc::new(super::super::inbox::Inbox::default());
            let mut routes = Routes::default();
            let (mut inserted, mut want) = (Vec::new(), Vec::new());
            for (at, (start, end)) in ranges.iter().enumerate() {
                // 20 stands for a single key, 21 for an open end.
                let end = match end { 20 => vec![], 21 => vec![0], end => vec![*end] };
                let range = KeyRange::new(&[*start], &end);
                let token = Token(at as u64);
                let watcher = Watcher { token, range: range.clone(), no_put: false, no_delete: false, inbox: inbox.clone() };
                routes.insert(Arc::new(watcher));
                inserted.push((range, token));
            }
            for (at, (range, token)) in inserted.into_iter().enumerate() {
                if removed[at] {
                    prop_assert!(routes.remove(&range, token).is_some());
                } else if range.contains(&[key]) {
                    want.push(token);
                }
            }
            let mut found = Vec::new();
            routes.visit(&[key], |watcher| found.push(watcher.token));
            found.sort_unstable();
            prop_assert_eq!(found, want);
        }
    }
}
