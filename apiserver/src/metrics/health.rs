//! `kubernetes_healthcheck*`, also alone on `/metrics/slis`: what health checks found when they were last asked.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct CheckLabels {
    name: &'static str,
    r#type: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ResultLabels {
    name: &'static str,
    r#type: &'static str,
    status: &'static str,
}

#[derive(Clone, Default)]
pub struct HealthMetrics {
    checks: Family<CheckLabels, Gauge>,
    total: Family<ResultLabels, Counter>,
}

impl HealthMetrics {
    pub(crate) fn register(&self, registry: &mut Registry) {
        let help = "Whether a health check passed when it was last asked";
        registry.register("kubernetes_healthcheck", help, self.checks.clone());
        registry.register("kubernetes_healthchecks", "Results of health checks", self.total.clone());
    }

    /// `endpoint`: `healthz`, `livez` or `readyz`.
    pub fn note(&self, name: &'static str, endpoint: &'static str, passes: bool) {
        let status = if passes { "success" } else { "error" };
        self.checks.get_or_create(&CheckLabels { name, r#type: endpoint }).set(i64::from(passes));
        self.total.get_or_create(&ResultLabels { name, r#type: endpoint, status }).inc();
    }
}
