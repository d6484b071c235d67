//! Counts the routes that need each chain, set and element, and so finds what a change adds and deletes. Pure.
//!
//! No item is ever edited: a chain is named after its content, so other rules make another chain.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::hash::{BuildHasher, Hash, RandomState};

use sha2::{Digest, Sha256};

use super::model::{Change, Route};

#[derive(Clone, Copy)]
pub enum Step {
    Add,
    Delete,
}

/// Keeps a keyed hash in place of each item. Among 200,000 items, two collide in one of 10⁹ tables.
#[derive(Default)]
pub struct Tally {
    key: RandomState,
    users: BTreeMap<u64, u32>,
}

impl Tally {
    /// `items` lists an item before those that refer to it. `emit` gets all additions in that order, then the deletions in reverse.
    pub fn apply<I: Hash>(
        &mut self,
        change: &Change,
        items: impl Fn(&Route) -> Vec<I>,
        mut emit: impl FnMut(Step, I),
    ) {
        for item in change.new.iter().flat_map(|route| items(route)) {
            let users = self.users.entry(self.key.hash_one(&item)).or_default();
            *users += 1;
            if *users == 1 {
                emit(Step::Add, item);
            }
        }
        for item in change.old.iter().flat_map(|route| items(route).into_iter().rev()) {
            let Entry::Occupied(mut users) = self.users.entry(self.key.hash_one(&item)) else { continue };
            *users.get_mut() -= 1;
            if *users.get() == 0 {
                users.remove();
                emit(Step::Delete, item);
            }
        }
    }
}

/// Has 18 characters, which is the room in a chain name of iptables.
pub fn content_name(content: &str) -> String {
    Sha256::digest(content)[..9].iter().map(|byte| format!("{byte:02x}")).collect()
}
