//! Lets concurrent requests share one run of the same check.

use futures::FutureExt;
use futures::future::{BoxFuture, WeakShared};
use parking_lot::Mutex;

/// Nothing is cached: a result goes only to the callers that waited for it.
#[derive(Default)]
pub(crate) struct SingleFlight<T> {
    running: Mutex<Option<WeakShared<BoxFuture<'static, T>>>>,
}

impl<T: Clone> SingleFlight<T> {
    /// Joins the run in progress, or starts `work`. A run goes on for as long as any caller waits for it.
    pub async fn run(&self, work: impl Future<Output = T> + Send + 'static) -> T {
        let run = {
            let mut running = self.running.lock();
            let joined = running.as_ref().and_then(WeakShared::upgrade).filter(|run| run.peek().is_none());
            let run = joined.unwrap_or_else(|| work.boxed().shared());
            *running = run.downgrade();
            run
        };
        run.await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn concurrent_callers_share_a_run_and_later_ones_do_not() {
        let flight = SingleFlight::default();
        let run = |number: u8| {
            flight.run(async move {
                tokio::task::yield_now().await;
                number
            })
        };
        assert_eq!(tokio::join!(run(1), run(2)), (1, 1));
        assert_eq!(run(3).await, 3);
    }
}
