//! `apiserver_impersonation_*`: attempts to impersonate, and the authorization checks that they take.

use std::time::Duration;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use super::Buckets;

const SECONDS: Buckets = Buckets(&[
    0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.128, 0.256, 0.512, 1.024, 2.048, 4.096, 8.192, 16.384,
]);

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    mode: &'static str,
    decision: &'static str,
}

pub(crate) struct ImpersonationMetrics {
    attempts: Decisions,
    authorizations: Decisions,
}

struct Decisions {
    total: Family<Labels, Counter>,
    seconds: Family<Labels, Histogram, Buckets>,
}

impl ImpersonationMetrics {
    pub fn new(registry: &mut Registry) -> ImpersonationMetrics {
        ImpersonationMetrics {
            attempts: Decisions::new(registry, "attempts", "Attempts to impersonate"),
            authorizations: Decisions::new(
                registry,
                "authorization_attempts",
                "Authorization checks of impersonation",
            ),
        }
    }

    /// `mode` is empty for a refusal.
    pub fn attempt(&self, mode: &'static str, is_allowed: bool, took: Duration) {
        self.attempts.observe(mode, is_allowed, took);
    }

    pub fn authorization(&self, mode: &'static str, is_allowed: bool, took: Duration) {
        self.authorizations.observe(mode, is_allowed, took);
    }
}

impl Decisions {
    fn new(registry: &mut Registry, name: &str, help: &str) -> Decisions {
        let decisions =
            Decisions { total: Family::default(), seconds: Family::new_with_constructor(SECONDS) };
        let name = format!("apiserver_impersonation_{name}");
        registry.register(&name, help, decisions.total.clone());
        registry.register(
            format!("{name}_duration_seconds"),
            format!("{help}, by duration"),
            decisions.seconds.clone(),
        );
        decisions
    }

    fn observe(&self, mode: &'static str, is_allowed: bool, took: Duration) {
        let labels = Labels { mode, decision: if is_allowed { "allowed" } else { "denied" } };
        self.total.get_or_create(&labels).inc();
        self.seconds.get_or_create(&labels).observe(took.as_secs_f64());
    }
}
