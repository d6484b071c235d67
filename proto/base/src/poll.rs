//! Repeats an attempt at a fixed interval, for conditions that send no event.

use std::time::Duration;

#[derive(Clone, Copy, Debug)]
pub struct Poll {
    pub interval: Duration,
    pub timeout: Duration,
}

impl Poll {
    /// Returns the first success, or the first error after the timeout. It never cancels an attempt.
    pub async fn until<T, E>(self, mut attempt: impl AsyncFnMut() -> Result<T, E>) -> Result<T, E> {
        let began = tokio::time::Instant::now();
        loop {
            match attempt().await {
                Err(_) if began.elapsed() < self.timeout => tokio::time::sleep(self.interval).await,
                outcome => return outcome,
            }
        }
    }

    /// Cancels the running attempt at the timeout, and returns the error of the one before it, if any.
    pub async fn until_or_cancel<T, E>(
        self,
        mut attempt: impl AsyncFnMut() -> Result<T, E>,
    ) -> Result<T, Option<E>> {
        let mut last = None;
        let polling = self.until(async || attempt().await.map_err(|error| last = Some(error)));
        tokio::time::timeout(self.timeout, polling).await.ok().and_then(Result::ok).ok_or(last)
    }

    /// Works like [`Self::until`], on a thread that may block.
    pub fn block_until<T, E>(self, mut attempt: impl FnMut() -> Result<T, E>) -> Result<T, E> {
        let began = std::time::Instant::now();
        loop {
            match attempt() {
                Err(_) if began.elapsed() < self.timeout => std::thread::sleep(self.interval),
                outcome => return outcome,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn it_returns_the_first_success_or_the_last_error() {
        let poll = Poll { interval: Duration::from_secs(1), timeout: Duration::from_secs(3) };
        for (succeeds_at, expected) in [(1, Ok(1)), (4, Ok(4)), (5, Err(4))] {
            let mut attempts = 0;
            let attempt = async || {
                attempts += 1;
                if attempts == succeeds_at { Ok(attempts) } else { Err(attempts) }
            };
            assert_eq!(poll.until(attempt).await, expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_cancelled_attempt_leaves_the_error_before_it() {
        let poll = Poll { interval: Duration::from_secs(1), timeout: Duration::from_secs(3) };
        for earlier in [None, Some("refused")] {
            let mut next = earlier;
            let attempt = async || match next.take() {
                Some(error) => Err::<(), _>(error),
                None => std::future::pending().await,
            };
            assert_eq!(poll.until_or_cancel(attempt).await, Err(earlier));
        }
    }
}
