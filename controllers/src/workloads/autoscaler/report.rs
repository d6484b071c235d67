//! The status and the actions that a round collects.

use balsa_controller_runtime::object::api_time;
use balsa_controller_runtime::world::action::{Action, Severity};
use jiff::Timestamp;
use k8s_openapi::api::autoscaling::v2::{
    HorizontalPodAutoscaler, HorizontalPodAutoscalerCondition, HorizontalPodAutoscalerStatus,
};

pub const ABLE: &str = "AbleToScale";
pub const ACTIVE: &str = "ScalingActive";
pub const LIMITED: &str = "ScalingLimited";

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
        if condition.status != status {
            (condition.status, condition.last_transition_time) =
                (status.to_owned(), Some(api_time(self.now)));
        }
        (condition.reason, condition.message) = (Some(reason.to_owned()), Some(message.into()));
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
