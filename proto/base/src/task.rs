//! Starts tasks from boxed futures and closures.
//!
//! tokio compiles its task machinery twice for each type that is spawned. With a box, all tasks with the same output share it.

use futures::FutureExt;
use tokio::task::{AbortHandle, JoinHandle, JoinSet};
use tokio_util::task::TaskTracker;

#[cfg_attr(not(test), expect(clippy::disallowed_methods, reason = "the future is boxed"))]
pub fn spawn<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    tokio::spawn(work.boxed())
}

#[cfg_attr(not(test), expect(clippy::disallowed_methods, reason = "the closure is boxed"))]
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    let work: Box<dyn FnOnce() -> T + Send> = Box::new(work);
    tokio::task::spawn_blocking(work)
}

/// [`spawn`] for a set of tasks.
pub trait SpawnBoxed<T> {
    type Handle;

    fn spawn_boxed(self, work: impl Future<Output = T> + Send + 'static) -> Self::Handle;
}

impl<T: Send + 'static> SpawnBoxed<T> for &TaskTracker {
    type Handle = JoinHandle<T>;

    fn spawn_boxed(self, work: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        self.spawn(work.boxed())
    }
}

impl<T: Send + 'static> SpawnBoxed<T> for &mut JoinSet<T> {
    type Handle = AbortHandle;

    fn spawn_boxed(self, work: impl Future<Output = T> + Send + 'static) -> AbortHandle {
        self.spawn(work.boxed())
    }
}
