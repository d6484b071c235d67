//! Stopping one container: preStop hook, SIGTERM, SIGKILL when the grace is over.

use std::sync::Arc;
use std::time::{Duration, Instant};

use k8s_openapi::api::core::v1::Pod;
use tracing::warn;

use super::hooks::Hooks;
use crate::event::{Level, Recorder};
use crate::limits;
use crate::pod::facts;
use crate::pod::plan::KillReason;
use crate::pod::stop_order::Turn;
use crate::runtime::Runtime;

pub struct Kill {
    pub runtime: Arc<dyn Runtime>,
    pub events: Recorder,
    pub pod: Arc<Pod>,
    pub pod_ip: String,
    pub container_id: String,
    pub name: String,
    pub grace_seconds: i64,
    pub reason: KillReason,
    pub turn: Turn,
}

impl Kill {
    /// Returns when the container is dead, or the runtime failed to end it.
    pub async fn run(self) {
        let message = match self.reason {
            KillReason::PodEnds => format!("Stopping container {}", self.name),
            KillReason::LivenessFailed => {
                format!("Container {} failed liveness probe, will be restarted", self.name)
            }
            KillReason::StartupFailed => {
                format!("Container {} failed startup probe, will be restarted", self.name)
            }
            KillReason::Resized => format!("Container {} resize requires restart", self.name),
            KillReason::SpecChanged => {
                format!("Container {} definition changed, will be restarted", self.name)
            }
            KillReason::SandboxLost | KillReason::AllRestart => format!("Stopping container {}", self.name),
        };
        self.events.container(&self.pod, &self.name, Level::Normal, "Killing", message);
        let grace = Duration::from_secs(u64::try_from(self.grace_seconds).unwrap_or_default());
        let started = Instant::now();
        if !grace.is_zero() {
            self.pre_stop(grace).await;
        }
        tokio::time::timeout(grace.saturating_sub(started.elapsed()), self.turn.wait()).await.ok();
        // The hook's time counts, but every container gets a moment to end by itself.
        let left = grace.saturating_sub(started.elapsed()).max(limits::LEAST_GRACE);
        if let Err(error) = self.runtime.stop_container(&self.container_id, left).await {
            warn!(container = %self.name, id = %self.container_id, %error, "container not stopped; tried again");
            return tokio::time::sleep(limits::RELIST).await;
        }
        self.turn.pass_on();
    }

    async fn pre_stop(&self, grace: Duration) {
        let Some(container) = facts::find_container(&self.pod, &self.name) else { return };
        let Some(handler) = container.lifecycle.as_ref().and_then(|lifecycle| lifecycle.pre_stop.as_ref())
        else {
            return;
        };
        let hooks = Hooks {
            runtime: self.runtime.as_ref(),
            events: &self.events,
            pod: &self.pod,
            container: &container,
            container_id: &self.container_id,
            pod_ip: &self.pod_ip,
        };
        match tokio::time::timeout(grace, hooks.run(handler)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                let message = format!("PreStopHook failed: {error}");
                self.events.container(&self.pod, &self.name, Level::Warning, "FailedPreStopHook", message);
            }
            Err(_) => warn!(container = %self.name, "preStop hook did not end within the grace period"),
        }
    }
}
