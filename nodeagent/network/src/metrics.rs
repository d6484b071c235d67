//! Records the metrics of the service proxy and of DNS, under the names of kube-proxy and CoreDNS.

use std::sync::LazyLock;
use std::time::{Duration, UNIX_EPOCH};

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

static SECONDS: LazyLock<Histogram> = LazyLock::new(|| Histogram::new(exponential_buckets(0.001, 2.0, 15)));
static FAILURES: LazyLock<Counter> = LazyLock::new(Counter::default);
static SYNCED_AT: LazyLock<Gauge> = LazyLock::new(Gauge::default);
static DNS_SECONDS: LazyLock<Histogram> =
    LazyLock::new(|| Histogram::new(exponential_buckets(0.00025, 2.0, 16)));
static DNS_REQUESTS: LazyLock<Counter> = LazyLock::new(Counter::default);
static DNS_RESPONSES: LazyLock<Family<OneLabel, Counter>> = LazyLock::new(Family::default);

type OneLabel = [(&'static str, &'static str); 1];

pub fn register(registry: &mut Registry) {
    registry.register("coredns_dns_request_duration_seconds", "Time to answer a query", DNS_SECONDS.clone());
    registry.register("coredns_dns_requests", "DNS queries", DNS_REQUESTS.clone());
    registry.register("coredns_dns_responses", "DNS responses by code", DNS_RESPONSES.clone());
    let name = "kubeproxy_sync_proxy_rules_duration_seconds";
    registry.register(name, "Time to update the service rules", SECONDS.clone());
    let name = "kubeproxy_sync_proxy_rules_nftables_sync_failures";
    registry.register(name, "Failed updates of the service rules", FAILURES.clone());
    let name = "kubeproxy_sync_proxy_rules_last_timestamp_seconds";
    registry.register(name, "Time of the last successful update of the service rules", SYNCED_AT.clone());
}

pub(crate) fn dns_answered(took: Duration, code: u16) {
    let names = ["NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED"];
    DNS_SECONDS.observe(took.as_secs_f64());
    DNS_REQUESTS.inc();
    DNS_RESPONSES.get_or_create(&[("rcode", names.get(usize::from(code)).copied().unwrap_or("other"))]).inc();
}

pub(crate) fn proxy_synced(took: Duration, has_failed: bool) {
    SECONDS.observe(took.as_secs_f64());
    FAILURES.inc_by(has_failed.into());
    if !has_failed {
        SYNCED_AT.set(UNIX_EPOCH.elapsed().unwrap_or_default().as_secs().cast_signed());
    }
}

/// When the service rules were last applied, in seconds since the Unix epoch.
pub fn proxy_synced_at() -> i64 {
    SYNCED_AT.get()
}
