//! Records audit events in a log or sends them to a webhook.
//!
//! Every request carries an [`AuditContext`], from either door. All that works on it may add annotations there; they end up in its
//! events, which go to the backends of the [`Auditor`]. A request that no rule of the [`Policy`] records carries an empty context,
//! which costs nothing, and without a policy not even that is made.
//!
//! ```text
//! front, grpc ─ begin ─► AuditContext ─ reach(stage) ─► Sinks ─ bounded queue ─► Backend ─► file, standard output or webhook
//! ```

mod backend;
mod context;
mod event;
mod flags;
mod level;
mod metrics;
mod object;
mod policy;
mod sink;
mod webhook;

#[cfg(test)]
mod audit_test;

use std::sync::Arc;

use balsa_schema::error::ApiError;
use prometheus_client::registry::Registry;
use tokio::sync::{Semaphore, mpsc};

use self::backend::Target;
use self::flags::DeliveryConfig;
use self::metrics::LevelLabel;
use self::policy::Policy;
use self::sink::{BackendState, Form, Sink, Sinks};
use crate::limits;
use crate::request::{RequestInfo, User};
use crate::sharing::Budget;

pub use backend::Backend;
pub use context::{Arrival, AuditContext};
pub use flags::{AuditArgs, AuditConfig};
pub use level::{Level, Stage};

/// Decides what is recorded. The default records nothing.
#[derive(Clone, Default)]
pub struct Auditor(Option<Arc<Recorder>>);

struct Recorder {
    policy: Policy,
    sinks: Arc<Sinks>,
    states: Vec<(&'static str, Arc<BackendState>)>,
}

impl Auditor {
    /// The backends are to be run by their caller.
    pub fn new(config: AuditConfig) -> (Auditor, Vec<Backend>) {
        let mut sinks = Sinks::default();
        let mut states = Vec::new();
        let mut backends = Vec::new();
        let mut add = |name, form, delivery, target| {
            let (sink, backend) = connected(form, delivery, target);
            states.push((name, sink.backend.clone()));
            sinks.sinks.push(sink);
            backends.push(backend);
        };
        if let Some(log) = config.log {
            add("log", log.form, log.delivery, log.file.map_or(Target::Output, Target::File));
        }
        if let Some(webhook) = config.webhook {
            add("webhook", Form::Item, webhook.delivery, Target::Webhook(Arc::new(webhook.webhook)));
        }
        let recorder = Recorder { policy: config.policy, sinks: Arc::new(sinks), states };
        (Auditor(Some(Arc::new(recorder))), backends)
    }

    pub fn is_on(&self) -> bool {
        self.0.is_some()
    }

    /// What is to be noted of a request; `user` is who was authenticated.
    pub fn begin(&self, user: Option<&User>, info: &RequestInfo, arrival: &Arc<Arrival>) -> AuditContext {
        let Some(recorder) = &self.0 else { return AuditContext::default() };
        let recording = recorder.policy.recording(user, info);
        let level = recording.map_or(Level::None, |recording| recording.level);
        recorder.sinks.metrics.levels.get_or_create(&LevelLabel { level: level.name() }).inc();
        let Some(recording) = recording else { return AuditContext::default() };
        AuditContext::begin(recorder.sinks.clone(), recording.clone(), user, info, arrival.clone())
    }

    /// The same, with the event of its arrival. An error if that had to be written and could not be.
    pub async fn begin_for(
        &self,
        user: Option<&User>,
        info: &RequestInfo,
        arrival: &Arc<Arrival>,
    ) -> Result<AuditContext, ApiError> {
        let audit = self.begin(user, info, arrival);
        if audit.reach(Stage::RequestReceived).await {
            return Ok(audit);
        }
        if let Some(recorder) = &self.0 {
            recorder.sinks.metrics.rejected.inc();
        }
        Err(ApiError::internal("failed to store audit event"))
    }

    pub fn register_metrics(&self, registry: &mut Registry) {
        if let Some(recorder) = &self.0 {
            recorder.sinks.metrics.register(registry, &recorder.states);
        }
    }
}

fn connected(form: Form, delivery: DeliveryConfig, target: Target) -> (Sink, Backend) {
    let (sender, queue) = mpsc::channel(delivery.queued_events);
    let state = Arc::new(BackendState::default());
    let sink = Sink {
        mode: delivery.mode,
        form,
        most_event_bytes: delivery.most_event_bytes,
        queue: sender,
        room: Arc::new(Semaphore::new(limits::AUDIT_QUEUE_BYTES)),
        second_half: Budget::shared("audit queue", limits::AUDIT_QUEUE_BYTES / 2),
        backend: state.clone(),
    };
    (sink, Backend { queue, batching: delivery.batching, target, state })
}
