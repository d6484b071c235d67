//! Runs requests with large bodies or objects off the runtime's worker threads.
//!
//! Decoding, merging and validating are synchronous and spread over the whole pipeline, so each poll of the request runs in
//! `block_in_place`. A slot is held for one poll and never across an await: waiting for the store or a webhook keeps no other
//! request out, and the number of busy threads stays near the number of cores.

use std::future::poll_fn;
use std::num::NonZero;
use std::pin::pin;
use std::task::Poll;

use balsa_cel::aside;

use super::{Consumer, Slots};
use crate::request::User;

pub(crate) struct Offload {
    slots: Slots,
}

impl Default for Offload {
    fn default() -> Offload {
        // With a single slot, one consumer could hold them all.
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        Offload { slots: Slots::new(cores.max(2)) }
    }
}

impl Offload {
    pub async fn run_if<F: Future>(&self, is_large: bool, user: &User, work: F) -> F::Output {
        let mut work = pin!(work);
        if !is_large {
            return work.await;
        }
        let consumer = Consumer::of(user);
        loop {
            let slot = self.slots.acquire(&consumer).await;
            let polled = poll_fn(|context| Poll::Ready(aside(|| work.as_mut().poll(context)))).await;
            drop(slot);
            if let Poll::Ready(output) = polled {
                return output;
            }
            // `work` has registered this task's waker.
            let mut is_woken = false;
            poll_fn(|_| if std::mem::replace(&mut is_woken, true) { Poll::Ready(()) } else { Poll::Pending })
                .await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_while_large_work_holds_its_thread() {
        let (begun, has_begun) = oneshot::channel();
        let (release, released) = mpsc::channel();
        let work = async move {
            tokio::task::yield_now().await;
            begun.send(()).expect("it is awaited");
            released.recv_timeout(Duration::from_secs(60))
        };
        let large = tokio::spawn(async { Offload::default().run_if(true, &User::anonymous(), work).await });
        has_begun.await.expect("it begins");
        tokio::spawn(async move { release.send(()) });
        assert_eq!(large.await.expect("no panic"), Ok(()));
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn work_that_waits_holds_no_slot() {
        let offload = Offload { slots: Slots::new(1) };
        let user = User::anonymous();
        let (send, sent) = oneshot::channel();
        let waits = offload.run_if(true, &user, sent);
        let sends = offload.run_if(true, &user, async { send.send(7) });
        assert_eq!(tokio::join!(waits, sends), (Ok(7), Ok(())));
    }
}
