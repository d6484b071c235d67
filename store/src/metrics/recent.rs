//! Keeps the last few durations of something, to tell a lasting slowness from a spike.

use std::time::Duration;

/// The newest is first. Missing ones count as zero.
#[derive(Debug, Clone, Copy)]
pub struct Recent<const COUNT: usize>([Duration; COUNT]);

impl<const COUNT: usize> Default for Recent<COUNT> {
    fn default() -> Self {
        Recent([Duration::ZERO; COUNT])
    }
}

impl<const COUNT: usize> Recent<COUNT> {
    pub fn push(&mut self, took: Duration) {
        self.0.rotate_right(1);
        self.0[0] = took;
    }

    pub fn newest(&self) -> Duration {
        self.0[0]
    }

    pub fn shortest(&self) -> Duration {
        self.0.into_iter().min().unwrap_or_default()
    }
}
