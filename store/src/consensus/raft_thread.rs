//! A single-threaded async runtime that runs only raft's tasks and the peer port.
//!
//! A put passes through a dozen tasks. Across threads each step would wake another thread, which costs more than the work
//! itself (docs/design/store.md). A thread of its own also keeps client load from delaying heartbeats. Disk I/O
//! blocks other threads ([`super::log_writer`], [`super::apply_thread`]).

use std::future::Future;
use std::io;

use tokio::runtime::{Builder, Handle};
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};

/// Dropping this ends the thread and drops its tasks.
pub struct RaftThread {
    handle: Handle,
    /// `None` when the runtime belongs to the caller.
    _stop: Option<DropGuard>,
}

impl RaftThread {
    pub fn start() -> io::Result<RaftThread> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let handle = runtime.handle().clone();
        let stop = CancellationToken::new();
        let stopped = stop.clone();
        std::thread::Builder::new()
            .name("raft".into())
            .spawn(move || runtime.block_on(stopped.cancelled_owned()))?;
        Ok(RaftThread { handle, _stop: Some(stop.drop_guard()) })
    }

    /// Uses the caller's runtime instead of a thread. The simulator runs a whole member on one runtime.
    pub fn here() -> RaftThread {
        RaftThread { handle: Handle::current(), _stop: None }
    }

    /// Runs `task` on the thread, together with the tasks and sockets that it creates.
    pub fn spawn<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        self.handle.spawn(task)
    }
}
