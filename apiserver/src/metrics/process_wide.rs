//! Metrics of code that has no server at hand. All API servers in a process share them.

use std::sync::LazyLock;
use std::time::Duration;

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

const CERTIFICATE_HOURS: [u32; 11] = [1, 2, 6, 12, 24, 48, 96, 168, 720, 2160, 8640];

type Outages = Family<[(&'static str, String); 2], Gauge>;

static CERTIFICATE_SECONDS: LazyLock<Histogram> =
    LazyLock::new(|| Histogram::new(CERTIFICATE_HOURS.map(|hours| f64::from(hours * 3600))));
/// A gauge, because as a counter it would have the name of the gauge `aggregator_unavailable_apiservice`.
static OUTAGES: LazyLock<Outages> = LazyLock::new(Family::default);

pub(crate) fn register(registry: &mut Registry) {
    let help = "Time that a client certificate had left when it was verified";
    registry.register("apiserver_client_certificate_expiration_seconds", help, CERTIFICATE_SECONDS.clone());
    let help = "Times that an API service became unavailable";
    registry.register("aggregator_unavailable_apiservice_total", help, OUTAGES.clone());
}

pub(crate) fn certificate_verified(left: Duration) {
    CERTIFICATE_SECONDS.observe(left.as_secs_f64());
}

pub(crate) fn api_service_failed(name: &str, reason: &str) {
    OUTAGES.get_or_create(&[("name", name.to_owned()), ("reason", reason.to_owned())]).inc();
}
