//! The watchers of one stream that are behind, in groups by the revision that they need next.
//!
//! A group moves through history as one and absorbs the groups that it reaches, so a step costs nothing per watcher. A merge
//! moves the smaller group into the larger one.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use super::routes::Routes;
use super::watcher::{Token, Watcher};

/// A watcher that is behind.
#[derive(Debug, Clone)]
pub struct Follower {
    pub watcher: Arc<Watcher>,
    pub next_revision: i64,
}

/// The key of a group in [`Backlog::groups`]. All its watchers share it, so one store moves them all.
type Position = Arc<AtomicI64>;

#[derive(Debug, Default)]
pub struct Backlog {
    groups: BTreeMap<i64, Group>,
    positions: HashMap<Token, Position>,
}

/// Never empty.
#[derive(Debug)]
struct Group {
    position: Position,
    watchers: BTreeMap<Token, Arc<Watcher>>,
    routes: Routes,
}

impl Backlog {
    /// The oldest revision that a watcher needs.
    pub fn oldest(&self) -> Option<i64> {
        self.groups.keys().next().copied()
    }

    /// The watcher must not be in the backlog yet.
    pub fn insert(&mut self, Follower { watcher, next_revision }: Follower) {
        let group = self.groups.entry(next_revision).or_insert_with(|| Group {
            position: Arc::new(next_revision.into()),
            watchers: BTreeMap::new(),
            routes: Routes::default(),
        });
        group.adopt(watcher, &mut self.positions);
    }

    pub fn remove(&mut self, token: Token) -> Option<Follower> {
        let next_revision = self.positions.remove(&token)?.load(Ordering::Relaxed);
        let group = self.groups.get_mut(&next_revision).expect("a position names a group");
        let watcher = group.watchers.remove(&token).expect("a watcher is in the group of its position");
        group.routes.remove(&watcher.range, token);
        if group.watchers.is_empty() {
            self.groups.remove(&next_revision);
        }
        Some(Follower { watcher, next_revision })
    }

    /// Takes out at most `count` of the watchers that need a revision before `before`.
    pub fn release(&mut self, before: i64, count: usize) -> Vec<Follower> {
        let tokens = self.groups.range(..before).flat_map(|(_, group)| group.watchers.keys().copied());
        let tokens: Vec<Token> = tokens.take(count).collect();
        tokens.into_iter().filter_map(|token| self.remove(token)).collect()
    }

    /// Notes that all changes before `revision` are read. Returns the routes to the watchers that need it next, if there are any.
    pub fn advance(&mut self, revision: i64) -> Option<&Routes> {
        let mut merged = self.take_oldest(revision)?;
        while let Some(mut other) = self.take_oldest(revision) {
            if other.watchers.len() > merged.watchers.len() {
                std::mem::swap(&mut merged, &mut other);
            }
            other.watchers.into_values().for_each(|watcher| merged.adopt(watcher, &mut self.positions));
        }
        merged.position.store(revision, Ordering::Relaxed);
        Some(&self.groups.entry(revision).or_insert(merged).routes)
    }

    fn take_oldest(&mut self, up_to: i64) -> Option<Group> {
        self.groups.first_entry().filter(|oldest| *oldest.key() <= up_to).map(|oldest| oldest.remove())
    }
}

impl Group {
    fn adopt(&mut self, watcher: Arc<Watcher>, positions: &mut HashMap<Token, Position>) {
        positions.insert(watcher.token, self.position.clone());
        self.routes.insert(watcher.clone());
        self.watchers.insert(watcher.token, watcher);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::mvcc::KeyRange;

    proptest! {
        #[test]
        fn groups_act_like_a_revision_for_each_watcher(
            steps in proptest::collection::vec((0u8..5, 0u64..12, 0i64..20), 0..80),
        ) {
            let (mut backlog, mut model) = (Backlog::default(), BTreeMap::new());
            for (step, token, revision) in steps {
                let token = Token(token);
                match step {
                    0 | 1 if !model.contains_key(&token) => {
                        let watcher = Watcher { token, range: KeyRange::all(), no_put: false, no_delete: false, inbox: Arc::default() };
                        backlog.insert(Follower { watcher: Arc::new(watcher), next_revision: revision });
                        model.insert(token, revision);
                    }
                    0..=2 => prop_assert_eq!(backlog.remove(token).map(|gone| gone.next_revision), model.remove(&token)),
                    3 => {
                        let mut found = Vec::new();
                        if let Some(routes) = backlog.advance(revision) {
                            routes.visit(b"key", |watcher| found.push(watcher.token));
                        }
                        model.values_mut().for_each(|next| *next = revision.max(*next));
                        prop_assert!(model.iter().filter(|(_, next)| **next == revision).map(|(token, _)| token).eq(&found));
                    }
                    _ => {
                        let due = model.values().filter(|next| **next < revision).count();
                        let released = backlog.release(revision, 2);
                        prop_assert_eq!(released.len(), due.min(2));
                        for Follower { watcher, next_revision } in released {
                            prop_assert!(next_revision < revision);
                            prop_assert_eq!(model.remove(&watcher.token), Some(next_revision));
                        }
                    }
                }
                prop_assert_eq!(backlog.oldest(), model.values().min().copied());
            }
        }
    }
}
