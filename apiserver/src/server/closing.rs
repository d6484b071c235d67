//! The order in which a server that shuts down closes its connections.
//!
//! Closing those of thousands of nodes takes seconds. The controllers and the scheduler keep theirs meanwhile, so that they renew
//! their leases until just before the process ends.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

#[derive(Clone, Default)]
pub(super) struct Closing {
    begun: CancellationToken,
    first: TaskTracker,
    all: TaskTracker,
}

/// A connection holds it while it is open.
pub(super) struct Turn {
    pub rank: Rank,
    begun: CancellationToken,
    first: Option<TaskTrackerToken>,
    _all: TaskTrackerToken,
}

#[derive(Clone, Default)]
pub(super) struct Rank(Arc<AtomicBool>);

impl Rank {
    pub fn close_last(&self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Closing {
    pub fn enter(&self) -> Turn {
        // A child has its own lock, which the connection takes at each poll.
        Turn {
            rank: Rank::default(),
            begun: self.begun.child_token(),
            first: Some(self.first.token()),
            _all: self.all.token(),
        }
    }

    pub async fn close_all(&self) {
        self.first.close();
        self.all.close();
        self.begun.cancel();
        self.all.wait().await;
    }
}

impl Turn {
    /// Returns when the connection should take no more requests.
    pub async fn comes(&mut self) {
        self.begun.cancelled().await;
        let left = self.first.take_if(|_| self.rank.0.load(Ordering::Relaxed));
        if let Some(others) = left.map(|token| token.task_tracker().clone()) {
            let _ = tokio::time::timeout(crate::limits::LAST_CONNECTIONS_WAIT, others.wait()).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_leaders_connection_closes_after_a_nodes() {
        let closing = Closing::default();
        let (mut node, mut leader) = (closing.enter(), closing.enter());
        leader.rank.close_last();
        let (mut closed, mut leader) =
            (closing.close_all().boxed(), async move { leader.comes().await }.boxed());
        assert!(node.comes().now_or_never().is_none());
        assert!(closed.as_mut().now_or_never().is_none());
        assert!(node.comes().now_or_never().is_some());
        assert!(leader.as_mut().now_or_never().is_none());
        drop(node);
        assert!(closed.as_mut().now_or_never().is_none());
        assert!(leader.now_or_never().is_some());
        assert!(closed.now_or_never().is_some());
    }
}
