//! Locks by name, which work keeps even after its caller has given up on it.
//!
//! The deletion of a pod drops its set-up at any await. Without these locks a mount still under way would land after the
//! tear-down.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use tokio::sync::{Mutex, OwnedMutexGuard};

use crate::blocking::{self, joined};

#[derive(Default)]
pub struct Locks(parking_lot::Mutex<HashMap<String, Weak<Mutex<()>>>>);

pub struct Held(Arc<OwnedMutexGuard<()>>);

impl Locks {
    pub async fn hold(&self, name: &str) -> Held {
        Held(Arc::new(self.named(name).lock_owned().await))
    }

    fn named(&self, name: &str) -> Arc<Mutex<()>> {
        let mut locks = self.0.lock();
        locks.retain(|_, lock| lock.strong_count() > 0);
        let lock = locks.get(name).and_then(Weak::upgrade).unwrap_or_default();
        locks.insert(name.to_owned(), Arc::downgrade(&lock));
        lock
    }
}

impl Held {
    /// Runs `work` off the async threads.
    pub async fn blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let guard = self.0.clone();
        blocking::run(move || {
            let _guard = guard;
            work()
        })
        .await
    }

    /// Runs `work` to its end, also if the caller is dropped.
    pub async fn to_the_end<T: Send + 'static>(&self, work: impl Future<Output = T> + Send + 'static) -> T {
        let guard = self.0.clone();
        joined(balsa_base::task::spawn(async move {
            let _guard = guard;
            work.await
        }))
        .await
    }
}
