//! Holds the result of one round.

use std::time::Duration;

use anyhow::{Context, Result};
use tokio::task::JoinHandle;

#[derive(Debug, Clone, Copy, Default)]
pub struct Sample {
    pub operations: usize,
    pub per_second: f64,
    pub p50_ms: f64,
    pub p99_ms: f64,
    pub longest_ms: f64,
    /// Processor time per operation, of all servers and of the clients. Zero where it was not measured.
    pub cpu_us: f64,
    pub client_cpu_us: f64,
}

impl Sample {
    /// `latencies` in any order.
    pub fn of(mut latencies: Vec<Duration>, took: Duration) -> Self {
        latencies.sort_unstable();
        let at = |share: f64| {
            let place = ((latencies.len() as f64 * share) as usize).min(latencies.len().saturating_sub(1));
            latencies.get(place).map_or(0.0, |latency| latency.as_secs_f64() * 1e3)
        };
        Sample {
            operations: latencies.len(),
            per_second: latencies.len() as f64 / took.as_secs_f64(),
            p50_ms: at(0.5),
            p99_ms: at(0.99),
            longest_ms: at(1.0),
            ..Sample::default()
        }
    }
}

/// Waits for the clients in order, and stops at the first error.
pub(crate) async fn join(clients: Vec<JoinHandle<Result<()>>>) -> Result<()> {
    for client in clients {
        client.await.context("a client panicked")??;
    }
    Ok(())
}

/// [`join`] for clients that return the latencies of their operations.
pub(crate) async fn latencies(clients: Vec<JoinHandle<Result<Vec<Duration>>>>) -> Result<Vec<Duration>> {
    let mut latencies = Vec::new();
    for client in clients {
        latencies.append(&mut client.await.context("a client panicked")??);
    }
    Ok(latencies)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_of_the_sorted_latencies() {
        let latencies = (1..=100).rev().map(Duration::from_millis).collect();
        let sample = Sample::of(latencies, Duration::from_secs(2));
        assert_eq!((sample.per_second, sample.p50_ms, sample.p99_ms), (50.0, 51.0, 100.0));
        assert_eq!(Sample::of(Vec::new(), Duration::from_secs(1)).p99_ms, 0.0);
    }
}
