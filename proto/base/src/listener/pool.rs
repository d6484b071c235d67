//! Connections by their holder (an address or an identity), and the choice of the one to close when there are too many.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use smol_str::SmolStr;

use super::Signal;

pub(super) struct Pool {
    limit: usize,
    limit_per_holder: usize,
    /// Ids grow with time, so the first connection of a holder is its oldest. No holder is empty.
    by_holder: HashMap<SmolStr, BTreeMap<u64, Arc<Signal>>>,
    holder_of: HashMap<u64, SmolStr>,
}

impl Pool {
    pub fn new(limit: usize, limit_per_holder: usize) -> Self {
        Self { limit, limit_per_holder, by_holder: HashMap::new(), holder_of: HashMap::new() }
    }

    /// Closes another connection first if a limit is reached.
    pub fn insert(&mut self, id: u64, holder: &str, signal: Arc<Signal>) {
        if let Some(displaced) = self.to_displace(holder).and_then(|oldest| self.remove(oldest)) {
            displaced.close();
        }
        self.holder_of.insert(id, holder.into());
        self.by_holder.entry(holder.into()).or_default().insert(id, signal);
    }

    /// Returns the limit if the next connection displaces another.
    pub fn reached_limit(&self) -> Option<usize> {
        (self.holder_of.len() >= self.limit).then_some(self.limit)
    }

    pub fn remove(&mut self, id: u64) -> Option<Arc<Signal>> {
        let holder = self.holder_of.remove(&id)?;
        let connections = self.by_holder.get_mut(&holder)?;
        let signal = connections.remove(&id);
        if connections.is_empty() {
            self.by_holder.remove(&holder);
        }
        signal
    }

    fn to_displace(&self, holder: &str) -> Option<u64> {
        let oldest = |connections: &BTreeMap<u64, Arc<Signal>>| connections.keys().next().copied();
        if let Some(own) = self.by_holder.get(holder).filter(|own| own.len() >= self.limit_per_holder) {
            return oldest(own);
        }
        self.reached_limit()?;
        oldest(self.by_holder.values().max_by_key(|held| (held.len(), Reverse(oldest(held))))?)
    }
}
