//! The status and the actions that a round collects.

use balsa_controller_runtime::object::api_time;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use jiff::Timestamp;
use k8s_openapi::api::autoscaling::v2::{
    HorizontalPodAutoscaler, HorizontalPodAutoscalerCondition, HorizontalPodAutoscalerStatus,
};

pub const ABLE: &str = "AbleToScale";
pub const ACTIVE: &str = "ScalingActive";
pub const LIMITED: &str = "ScalingLimited";
/// Tells a target that the autoscaler has emptied from one that a user has paused.
pub const AT_ZERO: &str = "ScaledToZero";

pub struct Report<'a> {
    pub autoscaler: &'a HorizontalPodAutoscaler,
    pub status: HorizontalPodAutoscalerStatus,
    pub actions: Vec<Action>,
    pub now: Timestamp,
}

impl<'a> Report<'a> {
    pub fn new(autoscaler: &'a HorizontalPodAutoscaler, now: Timestamp) -> Self {
        let mut status = autoscaler.status.clone().unwrap_or_default();
        status.observed_generation = autoscaler.metadata.generation;
        Self { autoscaler, status, actions: Vec::new(), now }
    }

    pub fn set(&mut self, type_: &str, status: &str, reason: &str, message: impl Into<String>) {
        let conditions = self.status.conditions.get_or_insert_default();
        let at = conditions.iter().position(|condition| condition.type_ == type_).unwrap_or_else(|| {
            conditions
                .push(HorizontalPodAutoscalerCondition { type_: type_.to_owned(), ..Default::default() });
            conditions.len() - 1
        });
        let condition = &mut conditions[at];
        condition.observed_generation = self.autoscaler.metadata.generation;
        if condition.status != status {
            (condition.status, condition.last_transition_time) =
                (status.to_owned(), Some(api_time(self.now)));
        }
        (condition.reason, condition.message) = (Some(reason.to_owned()), Some(message.into()));
    }

    pub fn set_at_zero(&mut self, is_zero: bool) {
        if is_zero {
            self.set(AT_ZERO, "True", "ScaledToZero", "the metrics ask for no replicas");
        } else {
            self.set(AT_ZERO, "False", "NotScaledToZero", "the target has replicas");
        }
    }

    pub fn is_true(&self, type_: &str) -> bool {
        self.status
            .conditions
            .iter()
            .flatten()
            .any(|condition| condition.type_ == type_ && condition.status == "True")
    }

    /// Sets a condition to False, with an event.
    pub fn fail(&mut self, type_: &str, reason: &str, message: String) {
        self.set(type_, "False", reason, &message);
        self.warn(reason, message);
    }

    pub fn warn(&mut self, reason: &str, message: String) {
        self.actions.push(Action::note(self.autoscaler, Severity::Warning, reason, message));
    }

    pub fn finish(mut self) -> Vec<Action> {
        if self.autoscaler.status.as_ref() != Some(&self.status) {
            let status = Some(self.status);
            self.actions
                .push(Action::update_status(HorizontalPodAutoscaler { status, ..self.autoscaler.clone() }));
        }
        self.actions
    }
}
