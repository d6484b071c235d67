//! Exponential back-off. [`Backoff`] is pure, so planners can use it; loops that call another machine add [`jittered`].

use std::time::Duration;

/// A pause that doubles with each failure.
#[derive(Debug, Clone, Copy)]
pub struct Backoff {
    pub first: Duration,
    pub longest: Duration,
}

impl Backoff {
    /// The pause that follows `previous`.
    pub fn after(self, previous: Duration) -> Duration {
        previous.saturating_mul(2).max(self.first).min(self.longest)
    }

    /// `nth(0)` is the first pause.
    pub fn nth(self, doublings: u32) -> Duration {
        self.first.saturating_mul(2_u32.saturating_pow(doublings)).min(self.longest)
    }
}

/// Between half of `pause` and all of it, so that the clients of a restarted server do not all return at once.
pub fn jittered(pause: Duration) -> Duration {
    pause - pause.mul_f64(rand::random_range(0.0..0.5))
}

#[cfg(test)]
mod tests {
    use super::*;

    const BACKOFF: Backoff = Backoff { first: Duration::from_secs(1), longest: Duration::from_secs(5) };

    #[test]
    fn pauses_double_up_to_the_longest_and_never_overflow() {
        assert_eq!([0, 1, 2, 3, u32::MAX].map(|n| BACKOFF.nth(n).as_secs()), [1, 2, 4, 5, 5]);
        let after = |seconds| BACKOFF.after(Duration::from_secs(seconds)).as_secs();
        assert_eq!([0, 1, 2, 4, u64::MAX].map(after), [1, 2, 4, 5, 5]);
    }

    #[test]
    fn jitter_only_shortens() {
        let pauses: Vec<_> = (0..100).map(|_| jittered(BACKOFF.first)).collect();
        assert!(pauses.iter().all(|pause| (BACKOFF.first / 2..=BACKOFF.first).contains(pause)));
        assert!(pauses.iter().any(|pause| *pause != pauses[0]));
    }
}
