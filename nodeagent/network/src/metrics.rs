//! Records the service proxy's metrics under kube-proxy's names.

use std::sync::LazyLock;
use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

static SECONDS: LazyLock<Histogram> = LazyLock::new(|| Histogram::new(exponential_buckets(0.001, 2.0, 15)));
static FAILURES: LazyLock<Counter> = LazyLock::new(Counter::default);

pub fn register(registry: &mut Registry) {
    let name = "kubeproxy_sync_proxy_rules_duration_seconds";
    registry.register(name, "Time to update the service rules", SECONDS.clone());
    let name = "kubeproxy_sync_proxy_rules_nftables_sync_failures";
    registry.register(name, "Failed updates of the service rules", FAILURES.clone());
}

pub(crate) fn proxy_synced(took: Duration, has_failed: bool) {
    SECONDS.observe(took.as_secs_f64());
    FAILURES.inc_by(has_failed.into());
}
