//! Runs the calls of a connection inside the connection's own task.
//!
//! With a task for each call, the runtime wakes other threads to steal them, and those threads then contend for the connection's
//! lock. Here one poll reads the requests, runs them and writes their answers (docs/design/store.md).
//! A call that blocks delays the others of its connection, so long work must go to [`crate::host::spawn_blocking`].
//! Calls have no budget from tokio: a long loop must call `yield_now`.

use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::task::AtomicWaker;
use futures::{FutureExt, StreamExt};
use parking_lot::Mutex;
use tokio::task::unconstrained;

/// Turns of the connection and its calls before other tasks get one.
const TURNS: usize = 4;

/// The executor of one connection. It holds the calls that have not been polled yet. Cheap to clone.
#[derive(Clone, Default)]
pub struct Calls(Arc<Mutex<Vec<BoxFuture<'static, ()>>>>);

impl<F: Future + Send + 'static> hyper::rt::Executor<F> for Calls {
    fn execute(&self, call: F) {
        // A panic ends only its own call, and its hook has reported it.
        self.0.lock().push(AssertUnwindSafe(call).catch_unwind().map(drop).boxed());
    }
}

impl Calls {
    /// Runs `connection` and the calls that it starts. Unfinished calls are dropped when it ends.
    pub async fn run<T>(self, connection: impl Future<Output = T>) -> T {
        let (mut connection, mut running) = (pin!(connection), FuturesUnordered::new());
        let task = Arc::new(AtomicWaker::new());
        let [for_connection, for_calls] =
            [(); 2].map(|()| Arc::new(Flag { is_set: true.into(), task: task.clone() }));
        let [connection_waker, calls_waker] =
            [&for_connection, &for_calls].map(|flag| Waker::from(flag.clone()));
        poll_fn(|cx| {
            // The runtime takes a task that wakes itself for a busy one, and wakes a second thread.
            drop(task.take());
            // The cork's driver wakes the task directly when the socket has room again.
            for_connection.is_set.store(true, Ordering::SeqCst);
            for _ in 0..TURNS {
                if for_connection.take()
                    && let Poll::Ready(outcome) =
                        connection.as_mut().poll(&mut Context::from_waker(&connection_waker))
                {
                    return Poll::Ready(outcome);
                }
                let before = running.len();
                running.extend(self.0.lock().drain(..));
                if for_calls.take() || running.len() > before {
                    // The task's budget would not last for all calls. Flow control bounds each, since the connection stands still.
                    let mut cx = Context::from_waker(&calls_waker);
                    while let Poll::Ready(Some(())) = unconstrained(running.next()).poll_unpin(&mut cx) {}
                }
            }
            task.register(cx.waker());
            if [&for_connection, &for_calls].iter().any(|flag| flag.is_set.load(Ordering::SeqCst)) {
                task.wake();
            }
            Poll::Pending
        })
        .await
    }
}

/// Notes a wake-up, and passes it on while the task is not running.
struct Flag {
    is_set: AtomicBool,
    task: Arc<AtomicWaker>,
}

impl Flag {
    fn take(&self) -> bool {
        self.is_set.swap(false, Ordering::SeqCst)
    }
}

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.is_set.store(true, Ordering::SeqCst);
        self.task.wake();
    }
}

#[cfg(test)]
mod tests {
    use hyper::rt::Executor;
    use tokio::sync::oneshot;

    use super::*;

    #[test]
    fn a_call_wakes_the_task_only_from_outside_and_a_panic_spares_the_others() {
        let woken = Arc::new(Flag { is_set: false.into(), task: Arc::default() });
        let (calls, waker) = (Calls::default(), Waker::from(woken.clone()));
        let ((release, released), (first, quick), (second, slow)) =
            (oneshot::channel(), oneshot::channel(), oneshot::channel());
        let mut run = pin!(calls.clone().run(async {
            calls.execute(async { panic!("a bug in one call") });
            calls.execute(async { first.send(1) });
            let quick = quick.await.unwrap();
            calls.execute(async { second.send(released.await.unwrap()) });
            [quick, slow.await.unwrap()]
        }));
        let mut poll = || run.as_mut().poll(&mut Context::from_waker(&waker));
        assert_eq!((poll(), woken.take()), (Poll::Pending, false));
        release.send(2).unwrap();
        assert_eq!((woken.take(), poll()), (true, Poll::Ready([1, 2])));
    }
}
