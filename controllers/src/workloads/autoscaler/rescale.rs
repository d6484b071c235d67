//! Writes the target's scale, and reports success or failure in the autoscaler's condition and events.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use balsa_client::Error;
use balsa_controller_runtime::object::api_time;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use balsa_controller_runtime::target::{Target, address};
use jiff::Timestamp;
use k8s_openapi::api::autoscaling::v1::Scale;
use k8s_openapi::api::autoscaling::v2::{HorizontalPodAutoscaler, HorizontalPodAutoscalerStatus};
use serde_json::json;

use super::behavior::History;
use super::report::{ABLE, Report};
use super::round::{Wish, replicas_of};

pub struct Rescale {
    pub autoscaler: Arc<HorizontalPodAutoscaler>,
    /// The status as the round has left it.
    pub status: HorizontalPodAutoscalerStatus,
    pub history: History,
    pub target: Target,
    /// The scale as the round has read it.
    pub scale: Scale,
    pub wish: Wish,
}

#[async_trait]
impl Question for Rescale {
    async fn ask(self: Box<Self>, outside: &dyn Outside, _: &World, now: Timestamp) -> Answer {
        let result = self.write(outside).await;
        let Rescale { autoscaler, status, mut history, scale, wish: (replicas, reason), .. } = *self;
        let mut report = Report { autoscaler: &autoscaler, status, actions: Vec::new(), now };
        let change = format!("New size: {replicas}; reason: {reason}");
        match result {
            Ok(()) => {
                history.scaled(replicas - replicas_of(&scale), now);
                report.actions.push(Action::remember(&*autoscaler, history));
                report.actions.push(Action::note(
                    &*autoscaler,
                    Severity::Normal,
                    "SuccessfulRescale",
                    change,
                ));
                report.set(ABLE, "True", "SucceededRescale", format!("the target was scaled to {replicas}"));
                report.set_at_zero(replicas == 0);
                report.status.desired_replicas = replicas;
                report.status.last_scale_time = Some(api_time(now));
            }
            Err(error) if error.is_unauthorized() => return Err(error),
            Err(error) => {
                report.warn("FailedRescale", format!("{change}; error: {error}"));
                report.set(
                    ABLE,
                    "False",
                    "FailedUpdateScale",
                    format!("cannot update the target's scale: {error}"),
                );
            }
        }
        Ok(report.finish())
    }
}

impl Rescale {
    /// The target's status often changes while metrics are read. Such a conflict is retried once; a change of its replicas is not.
    async fn write(&self, outside: &dyn Outside) -> Result<(), Error> {
        let address = address(&self.target, "scale");
        let mut scale = json!(self.scale);
        scale["spec"]["replicas"] = json!(self.wish.0);
        let conflict = match outside.replace_subresource(&address, &scale).await {
            Err(error) if error.is_conflict() => error,
            result => return result,
        };
        let fresh = outside.object(&address).await?;
        if fresh["spec"]["replicas"].as_i64().unwrap_or(0) != i64::from(replicas_of(&self.scale)) {
            return Err(conflict);
        }
        scale["metadata"]["resourceVersion"] = fresh["metadata"]["resourceVersion"].clone();
        outside.replace_subresource(&address, &scale).await
    }
}

impl fmt::Display for Rescale {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "update {}/scale", self.target)
    }
}
