//! Blocking work in code that cannot await: a `Drop`, a library's callback, a function that threads and tasks both call.

use tokio::runtime::{Handle, RuntimeFlavor};

/// Runs `work` on this thread. If the thread belongs to a runtime, its other tasks move to another thread first.
pub fn in_place<R>(work: impl FnOnce() -> R) -> R {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        _ => work(),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_while_the_only_worker_blocks() {
        let blocked = tokio::spawn(async {
            let (sender, receiver) = mpsc::channel();
            tokio::spawn(async move { sender.send(()) });
            super::in_place(|| receiver.recv_timeout(Duration::from_secs(60)))
        });
        assert_eq!(blocked.await.unwrap(), Ok(()));
    }
}
