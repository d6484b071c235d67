//! Wraps the counters, gauges and histograms of `prometheus_client`, so that a page can read them. Clones share their value.

use prometheus_client::encoding::prometheus_protobuf::{self, prometheus_data_model};
use prometheus_client::metrics::{counter, gauge, histogram};
use prometheus_client::registry::Registry;

/// Only grows.
#[derive(Debug, Clone, Default)]
pub struct Counter(counter::Counter);

impl Counter {
    pub fn inc(&self) {
        self.add(1);
    }

    pub fn add(&self, more: u64) {
        self.0.inc_by(more);
    }

    pub fn get(&self) -> u64 {
        self.0.get()
    }
}

/// Goes up and down.
#[derive(Debug, Clone, Default)]
pub struct Gauge(gauge::Gauge);

impl Gauge {
    pub fn inc(&self) {
        self.0.inc();
    }

    pub fn dec(&self) {
        self.0.dec();
    }

    pub fn set(&self, value: i64) {
        self.0.set(value);
    }

    /// Counts one more until the guard is dropped, also when a task is cut off.
    pub fn held(&self) -> Held {
        self.inc();
        Held(self.clone())
    }

    pub fn get(&self) -> i64 {
        self.0.get()
    }
}

/// One of what a gauge counts.
#[derive(Debug)]
pub struct Held(Gauge);

impl Drop for Held {
    fn drop(&mut self) {
        self.0.dec();
    }
}

/// How often values fell below each bound.
#[derive(Debug, Clone)]
pub struct Histogram(histogram::Histogram);

impl Histogram {
    pub fn new(bounds: impl IntoIterator<Item = f64>) -> Histogram {
        Histogram(histogram::Histogram::new(bounds))
    }

    /// `count` bounds, each `factor` times the one before.
    pub fn exponential(start: f64, factor: f64, count: usize) -> Histogram {
        Histogram::new(std::iter::successors(Some(start), |bound| Some(bound * factor)).take(count))
    }

    /// A bound belongs to the bucket below it.
    pub fn observe(&self, value: f64) {
        self.0.observe(value);
    }

    pub fn sum(&self) -> f64 {
        self.read().sample_sum
    }

    /// Each bound with how many values were at or below it; the last, infinite one has them all.
    pub fn cumulative(&self) -> Vec<(f64, u64)> {
        self.read().bucket.iter().map(|bucket| (bucket.upper_bound, bucket.cumulative_count)).collect()
    }

    /// The library shows the buckets only to an encoder.
    pub(super) fn read(&self) -> prometheus_data_model::Histogram {
        let mut registry = Registry::default();
        registry.register("read", "", self.0.clone());
        let families = prometheus_protobuf::encode(&registry).expect("only labels and exemplars can fail");
        let mut series = families.into_iter().flat_map(|family| family.metric);
        series.find_map(|series| series.histogram).expect("the registry holds a histogram")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_at_a_bound_is_below_it() {
        let histogram = Histogram::exponential(1.0, 2.0, 3);
        for value in [0.5, 1.0, 3.0, 4.0, 100.0] {
            histogram.observe(value);
        }
        assert_eq!(histogram.cumulative(), [(1.0, 2), (2.0, 2), (4.0, 4), (f64::INFINITY, 5)]);
        assert!((histogram.sum() - 108.5).abs() < f64::EPSILON);
    }

    #[test]
    fn what_is_held_is_given_back() {
        let gauge = Gauge::default();
        let held = gauge.held();
        assert_eq!(gauge.get(), 1);
        drop(held);
        assert_eq!(gauge.get(), 0);
    }
}
