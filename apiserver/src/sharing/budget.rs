//! An amount of something (bytes, connections) that requests hold for a while.
//!
//! In a shared budget a consumer holds at most half of what it leaves free: a third if it is alone, and less as others take
//! theirs, so there is always room for the next one. Tenants together never get the last quarter.
//! Source: Choudhury and Hahne, dynamic queue length thresholds for shared-memory switches.

use std::collections::HashMap;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

use balsa_schema::error::ApiError;
use parking_lot::Mutex;

use super::consumer::{Consumer, Rank};

/// Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Budget(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    /// Names the resource in a refusal.
    resource: &'static str,
    limit: Limit,
    held: Mutex<Held>,
}

// No code of a caller runs under the lock, so a caller's panic cannot leave the counts half changed.
impl RefUnwindSafe for Inner {}

#[derive(Clone, Copy, Debug)]
enum Limit {
    Shared(usize),
    ForEach(usize),
}

#[derive(Debug, Default)]
struct Held {
    total: usize,
    /// Has no entry of zero.
    by_consumer: HashMap<Consumer, usize>,
}

/// A part of a budget. Dropping it gives that part back.
#[derive(Debug)]
pub(crate) struct Share {
    budget: Budget,
    consumer: Consumer,
    amount: usize,
}

impl Budget {
    pub fn shared(resource: &'static str, total: usize) -> Budget {
        Budget(Arc::new(Inner { resource, limit: Limit::Shared(total), held: Mutex::default() }))
    }

    /// Each consumer has this much, whatever the others hold. Administrators have no limit.
    pub fn for_each(resource: &'static str, most: usize) -> Budget {
        Budget(Arc::new(Inner { resource, limit: Limit::ForEach(most), held: Mutex::default() }))
    }

    /// An empty share, which can grow.
    pub fn open(&self, consumer: Consumer) -> Share {
        Share { budget: self.clone(), consumer, amount: 0 }
    }

    /// Fails with 429.
    pub fn take(&self, consumer: Consumer, amount: usize) -> Result<Share, ApiError> {
        let mut share = self.open(consumer);
        share.grow(amount)?;
        Ok(share)
    }
}

impl Limit {
    fn allows(self, rank: Rank, own: usize, total: usize) -> bool {
        match (self, rank) {
            (Limit::Shared(most), Rank::Tenant) => total + 2 * own <= most - most / 4,
            (Limit::Shared(most), Rank::System | Rank::Administrator) => total + 2 * own <= most,
            (Limit::ForEach(most), Rank::Tenant | Rank::System) => own <= most,
            (Limit::ForEach(_), Rank::Administrator) => true,
        }
    }
}

impl Share {
    /// Fails with 429, and then stays as it was.
    pub fn grow(&mut self, more: usize) -> Result<(), ApiError> {
        if more == 0 {
            return Ok(());
        }
        let Inner { resource, limit, held } = &*self.budget.0;
        let mut held = held.lock();
        let own = held.by_consumer.get(&self.consumer).copied().unwrap_or_default() + more;
        if !limit.allows(self.consumer.rank, own, held.total + more) {
            let name = &self.consumer.name;
            let why = format!(
                "Too many requests: {name:?} has used up its share of the {resource}; try again when its other \
                 requests have ended"
            );
            return Err(ApiError::too_many_requests(why, 1));
        }
        held.by_consumer.insert(self.consumer.clone(), own);
        held.total += more;
        self.amount += more;
        Ok(())
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        if self.amount == 0 {
            return;
        }
        let mut held = self.budget.0.held.lock();
        held.total -= self.amount;
        let own = held.by_consumer.get_mut(&self.consumer).expect("the share is counted there");
        *own -= self.amount;
        if *own == 0 {
            held.by_consumer.remove(&self.consumer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take_all(budget: &Budget, name: &str) -> Share {
        let mut share = budget.open(Consumer::named(name));
        while share.grow(1).is_ok() {}
        share
    }

    #[test]
    fn a_shared_budget_has_room_for_the_next_consumer_and_for_the_system() {
        let budget = Budget::shared("bytes", 1200);
        let first = take_all(&budget, "system:serviceaccount:a:one");
        assert_eq!(first.amount, 300);
        assert_eq!(take_all(&budget, "system:serviceaccount:a:two").amount, 0, "the same namespace");
        assert_eq!(take_all(&budget, "system:serviceaccount:b:one").amount, 200);
        let crowd: Vec<Share> = (0..100).map(|number| take_all(&budget, &format!("user-{number}"))).collect();
        assert_eq!(take_all(&budget, "system:kube-scheduler").amount, 100);
        drop((first, crowd));
        let held = budget.0.held.lock();
        assert_eq!((held.total, held.by_consumer.len()), (0, 0));
    }

    #[test]
    fn a_budget_for_each_consumer_ignores_the_others() {
        let budget = Budget::for_each("bytes", 10);
        let shares = ["a", "b"].map(|name| take_all(&budget, name));
        assert_eq!(shares.each_ref().map(|share| share.amount), [10, 10]);
        assert_eq!(budget.take(Consumer::named("a"), 1).expect_err("used up").code(), 429);
    }
}
