//! `apiserver_admission_*`: how long admission takes, and what webhooks and policies answer.

use std::time::Duration;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use super::Buckets;

/// Mutating and validating admission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Admit,
    Validate,
}

/// Why a request did not pass a webhook.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The webhook said so, with this code.
    Answered(u16),
    CallFailed,
}

/// One call of a webhook. `operation` is `CREATE`, `UPDATE`, `DELETE` or `CONNECT`.
#[derive(Clone, Copy, Debug)]
pub struct WebhookCall<'a> {
    pub name: &'a str,
    /// It may change the object; others only judge it.
    pub changes: bool,
    pub operation: &'static str,
    pub took: Duration,
    /// Of HTTP, as far as there was one.
    pub code: u16,
    pub rejection: Option<Rejection>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StepLabels {
    r#type: &'static str,
    operation: &'static str,
    rejected: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct NamedLabels {
    name: String,
    r#type: &'static str,
    operation: &'static str,
    rejected: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct CallLabels {
    name: String,
    r#type: &'static str,
    operation: &'static str,
    code: u16,
    rejected: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RejectionLabels {
    name: String,
    r#type: &'static str,
    operation: &'static str,
    error_type: &'static str,
    rejection_code: u16,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OpenLabels {
    name: String,
    r#type: &'static str,
}

const SECONDS: Buckets = Buckets(&[0.005, 0.025, 0.1, 0.5, 1.0, 2.5]);
const WEBHOOK_SECONDS: Buckets = Buckets(&[0.005, 0.025, 0.1, 0.5, 1.0, 2.5, 10.0, 25.0]);
/// Codes beyond are counted as this one, so that no webhook makes series without end.
const MOST_CODE: u16 = 600;

#[derive(Clone)]
pub struct AdmissionMetrics {
    steps: Family<StepLabels, Histogram, Buckets>,
    webhooks: Family<NamedLabels, Histogram, Buckets>,
    calls: Family<CallLabels, Counter>,
    rejections: Family<RejectionLabels, Counter>,
    failed_open: Family<OpenLabels, Counter>,
}

impl AdmissionMetrics {
    pub(crate) fn new(registry: &mut Registry) -> AdmissionMetrics {
        let metrics = AdmissionMetrics {
            steps: Family::new_with_constructor(SECONDS),
            webhooks: Family::new_with_constructor(WEBHOOK_SECONDS),
            calls: Family::default(),
            rejections: Family::default(),
            failed_open: Family::default(),
        };
        let registry = registry.sub_registry_with_prefix("apiserver_admission");
        let help = "Time of a whole step of admission";
        registry.register("step_admission_duration_seconds", help, metrics.steps.clone());
        let help = "Time of one webhook";
        registry.register("webhook_admission_duration_seconds", help, metrics.webhooks.clone());
        registry.register("webhook_request", "Calls of webhooks", metrics.calls.clone());
        let help = "Requests that a webhook, or its failure, kept out";
        registry.register("webhook_rejection_count", help, metrics.rejections.clone());
        let help = "Requests that passed because a webhook failed";
        registry.register("webhook_fail_open_count", help, metrics.failed_open.clone());
        metrics
    }

    pub fn step(&self, step: Step, operation: &'static str, rejected: bool, took: Duration) {
        let labels = StepLabels { r#type: step.word(), operation, rejected };
        self.steps.get_or_create(&labels).observe(took.as_secs_f64());
    }

    pub fn webhook(&self, call: &WebhookCall<'_>) {
        let WebhookCall { name, changes, operation, took, .. } = *call;
        let (r#type, rejected) = (kind(changes), call.rejection.is_some());
        let labels = NamedLabels { name: name.to_owned(), r#type, operation, rejected };
        self.webhooks.get_or_create(&labels).observe(took.as_secs_f64());
        let code = call.code.min(MOST_CODE);
        self.calls
            .get_or_create(&CallLabels { name: name.to_owned(), r#type, operation, code, rejected })
            .inc();
        let Some(rejection) = call.rejection else { return };
        let (error_type, code) = match rejection {
            Rejection::Answered(code) => ("no_error", code),
            Rejection::CallFailed => ("calling_webhook_error", 0),
        };
        let rejection_code = code.min(MOST_CODE);
        let labels = RejectionLabels { name: name.to_owned(), r#type, operation, error_type, rejection_code };
        self.rejections.get_or_create(&labels).inc();
    }

    /// A webhook failed, and its policy is to let requests pass.
    pub fn failed_open(&self, name: &str, changes: bool) {
        let labels = OpenLabels { name: name.to_owned(), r#type: kind(changes) };
        self.failed_open.get_or_create(&labels).inc();
    }
}

/// Of a webhook; stock's words.
fn kind(changes: bool) -> &'static str {
    if changes { "admit" } else { "validating" }
}

impl Step {
    fn word(self) -> &'static str {
        match self {
            Step::Admit => "admit",
            Step::Validate => "validate",
        }
    }
}
