//! Limits the password checks that run and wait. A client needs no credentials to ask for one, and each takes a processor for
//! tens of milliseconds.
//!
//! Checks use at most half of the processors. They queue by user name first, so a flood of guesses for one user delays the login
//! of another user by one round of checks.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::error::Error;
use crate::host;
use crate::limits::MAX_PASSWORD_CHECKS_PER_USER;

pub struct PasswordChecks {
    slot_count: usize,
    slots: Arc<Semaphore>,
    /// Each running or waiting check of a user holds one strong reference.
    by_user: Mutex<HashMap<String, Weak<Semaphore>>>,
}

impl Default for PasswordChecks {
    fn default() -> Self {
        Self::with_slots(std::thread::available_parallelism().map_or(1, |count| count.get().div_ceil(2)))
    }
}

impl PasswordChecks {
    fn with_slots(slot_count: usize) -> Self {
        Self { slot_count, slots: Arc::new(Semaphore::new(slot_count)), by_user: Mutex::default() }
    }

    /// Runs `check` on a blocking thread once a slot is free. `user` must exist, which bounds the number of queues.
    pub async fn run(
        &self,
        user: &str,
        check: impl FnOnce() -> bool + Send + 'static,
    ) -> Result<bool, Error> {
        let of_user = self.queue_of(user)?.acquire_owned().await.map_err(|_| Error::Stopped)?;
        let slot = self.slots.clone().acquire_owned().await.map_err(|_| Error::Stopped)?;
        // The thread holds the slots, because it goes on when its client hangs up.
        let checked = host::spawn_blocking(move || {
            let _slots = (of_user, slot);
            check()
        });
        checked.await.map_err(|_| Error::Stopped)
    }

    fn queue_of(&self, user: &str) -> Result<Arc<Semaphore>, Error> {
        let mut by_user = self.by_user.lock();
        if let Some(queue) = by_user.get(user).and_then(Weak::upgrade) {
            let has_room = Arc::strong_count(&queue) <= MAX_PASSWORD_CHECKS_PER_USER;
            return if has_room { Ok(queue) } else { Err(Error::TooManyRequests) };
        }
        by_user.retain(|_, queue| queue.strong_count() > 0);
        let queue = Arc::new(Semaphore::new(self.slot_count));
        by_user.insert(user.to_owned(), Arc::downgrade(&queue));
        Ok(queue)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_flood_for_one_user_is_bounded_and_another_user_is_next() {
        let checks = PasswordChecks::with_slots(1);
        let (release, released) = std::sync::mpsc::channel();
        let mut running = checks.run("root", move || released.recv().is_ok()).boxed();
        assert_eq!((&mut running).now_or_never(), None);
        let mut waiting: Vec<_> = (1..MAX_PASSWORD_CHECKS_PER_USER)
            .map(|_| checks.run("root", || unreachable!("it waits until it is dropped")).boxed())
            .collect();
        assert!(waiting.iter_mut().all(|check| check.now_or_never().is_none()));
        assert_eq!(checks.run("root", || true).await, Err(Error::TooManyRequests));

        // The running check keeps its slot although its client is gone.
        drop(running);
        assert_eq!(checks.slots.available_permits(), 0);
        let mut other = checks.run("alice", || true).boxed();
        assert_eq!((&mut other).now_or_never(), None);
        release.send(()).unwrap();
        assert_eq!(other.await, Ok(true));
        drop(waiting);
        assert_eq!(checks.run("root", || false).await, Ok(false));
    }
}
