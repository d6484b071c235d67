//! Lets a call that creates a sandbox or a container finish before its worker is interrupted.
//!
//! The runtime undoes a cancelled call in the background, and not always completely. The worker would meanwhile see nothing
//! of the sandbox and remove the pod's volumes and cgroup from under it.

use std::sync::Arc;

use tokio::sync::{Mutex, MutexGuard};

use crate::limits;

#[derive(Clone, Default)]
pub struct Calls(Arc<Mutex<()>>);

impl Calls {
    pub async fn begin(&self) -> MutexGuard<'_, ()> {
        self.0.lock().await
    }

    /// Completes after `interruption`, as soon as no call is under way or the runtime seems to hang.
    pub async fn defer(self, interruption: impl Future<Output = ()>) {
        interruption.await;
        tokio::time::timeout(limits::CALL_PATIENCE, self.0.lock()).await.ok();
    }
}
