//! Histograms with the bounds that dashboards expect.

use prometheus_client::metrics::family::MetricConstructor;
use prometheus_client::metrics::histogram::{Histogram, NativeHistogramConfig};

/// Makes the histograms of a family.
#[derive(Clone, Copy)]
pub struct Buckets(pub &'static [f64]);

impl Buckets {
    pub fn histogram(self) -> Histogram {
        // Upstream's resolution and limit.
        Histogram::new_classic_and_native(
            self.0.iter().copied(),
            NativeHistogramConfig::new(1.1).max_buckets(160),
        )
    }
}

impl MetricConstructor<Histogram> for Buckets {
    fn new_metric(&self) -> Histogram {
        self.histogram()
    }
}
