//! A limit on concurrent work that requests wait for.
//!
//! A consumer first waits for one of its own slots, and only then joins the common queue. A flood therefore queues behind itself,
//! and other consumers wait for no more than a few of its requests.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

use super::Consumer;

const OPEN: &str = "the semaphore is never closed";

pub(crate) struct Slots {
    all: Semaphore,
    each: usize,
    by_consumer: Mutex<HashMap<Consumer, Weak<Semaphore>>>,
}

/// Dropping it frees the slot.
pub(crate) struct Slot<'s> {
    _common: SemaphorePermit<'s>,
    _own: OwnedSemaphorePermit,
}

impl Slots {
    /// One consumer gets at most half of them, rounded up.
    pub fn new(count: usize) -> Slots {
        Slots { all: Semaphore::new(count), each: count.div_ceil(2), by_consumer: Mutex::default() }
    }

    pub async fn acquire(&self, consumer: &Consumer) -> Slot<'_> {
        let own = self.own(consumer).acquire_owned().await.expect(OPEN);
        Slot { _common: self.all.acquire().await.expect(OPEN), _own: own }
    }

    fn own(&self, consumer: &Consumer) -> Arc<Semaphore> {
        let mut by_consumer = self.by_consumer.lock();
        if let Some(own) = by_consumer.get(consumer).and_then(Weak::upgrade) {
            return own;
        }
        // Idle consumers go before the table grows.
        if by_consumer.len() == by_consumer.capacity() {
            by_consumer.retain(|_, own| own.strong_count() > 0);
        }
        let own = Arc::new(Semaphore::new(self.each));
        by_consumer.insert(consumer.clone(), Arc::downgrade(&own));
        own
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_flood_waits_behind_itself() {
        let slots = Slots::new(2);
        let [flood, second, third] = ["flood", "second", "third"].map(Consumer::named);
        let running = slots.acquire(&flood).await;
        let mut waiting = Box::pin(slots.acquire(&flood));
        assert!(futures::poll!(&mut waiting).is_pending());
        let _other = slots.acquire(&second).now_or_never().expect("a slot is left for it");
        let mut late = Box::pin(slots.acquire(&third));
        assert!(futures::poll!(&mut late).is_pending());
        drop(running);
        assert!(futures::poll!(&mut waiting).is_pending());
        assert!(futures::poll!(&mut late).is_ready(), "it passes the flood");
    }
}
