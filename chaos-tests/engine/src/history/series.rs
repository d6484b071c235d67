//! The results of one probe over a run, in a size that fits into an object's status however long the run is.

use std::time::Duration;

use serde::{Deserialize, Serialize};

const BUCKETS_MAX: u64 = 120;
const FIRST_BUCKET_MS: u64 = 500;
const GAPS_MAX: usize = 20;
const ERROR_CHARS: usize = 200;

/// Times are Unix milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Series {
    pub first_ms: u64,
    pub last_ms: u64,
    pub ok: u64,
    pub failed: u64,
    pub is_failing: bool,
    /// The longest ones and the last one, oldest first.
    pub gaps: Vec<Gap>,
    pub bucket_ms: u64,
    /// The slowest success in each bucket, or 0.
    pub slowest_us: Vec<u64>,
}

/// From a probe that failed to the next that succeeded, or to the last one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Gap {
    pub from_ms: u64,
    pub until_ms: u64,
    pub error: String,
}

impl Gap {
    pub fn length(&self) -> Duration {
        Duration::from_millis(self.until_ms.saturating_sub(self.from_ms))
    }
}

impl Series {
    /// Takes probes in the order of their starts. A success has its latency.
    pub fn add(&mut self, at_ms: u64, outcome: Result<Duration, String>) {
        if self.count() == 0 {
            (self.first_ms, self.bucket_ms) = (at_ms, FIRST_BUCKET_MS);
        }
        self.last_ms = self.last_ms.max(at_ms);
        let was_failing = std::mem::replace(&mut self.is_failing, outcome.is_err());
        if let Some(open) = self.gaps.last_mut().filter(|_| was_failing) {
            open.until_ms = self.last_ms;
        }
        *(if self.is_failing { &mut self.failed } else { &mut self.ok }) += 1;
        match outcome {
            Ok(latency) => self.add_latency(latency),
            Err(error) if !was_failing => self.open_gap(&error),
            Err(_) => {}
        }
    }

    pub fn count(&self) -> u64 {
        self.ok.saturating_add(self.failed)
    }

    pub fn longest_gap(&self) -> Option<&Gap> {
        self.gaps.iter().max_by_key(|gap| gap.length())
    }

    fn open_gap(&mut self, error: &str) {
        if self.gaps.len() >= GAPS_MAX
            && let Some(shortest) = (0..self.gaps.len()).min_by_key(|index| self.gaps[*index].length())
        {
            self.gaps.remove(shortest);
        }
        self.gaps.push(Gap {
            from_ms: self.last_ms,
            until_ms: self.last_ms,
            error: format!("{error:.ERROR_CHARS$}"),
        });
    }

    fn add_latency(&mut self, latency: Duration) {
        let offset = self.last_ms - self.first_ms;
        while offset / self.bucket_ms >= BUCKETS_MAX {
            self.slowest_us =
                self.slowest_us.chunks(2).filter_map(|pair| pair.iter().max().copied()).collect();
            self.bucket_ms *= 2;
        }
        let index = (offset / self.bucket_ms) as usize;
        self.slowest_us.resize(index + 1, 0);
        self.slowest_us[index] = self.slowest_us[index].max(latency.as_micros() as u64);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_run_stays_small_and_keeps_its_worst() {
        let mut series = Series::default();
        for second in 0..10_000 {
            let fails = second % 10 == 5 || (100..103).contains(&second);
            let latency = Duration::from_micros(if second == 7 { 900 } else { 1 });
            series.add(second * 1000, if fails { Err(format!("at {second}")) } else { Ok(latency) });
        }
        assert_eq!(
            (series.failed, series.gaps.len(), series.slowest_us.len(), series.slowest_us[0]),
            (1003, 20, 79, 900)
        );
        assert_eq!(
            series.longest_gap(),
            Some(&Gap { from_ms: 100_000, until_ms: 103_000, error: "at 100".into() })
        );
        assert_eq!(series.gaps[19].error, "at 9995");
    }
}
