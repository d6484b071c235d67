//! service-lb: gets a load balancer from the provider for each Service of that type, and gives it back.
//!
//! ```text
//! wanted:    add finalizer and condition ──► the provider works ──► publish the address, or the refusal
//! unwanted:  withdraw the address ──► the provider releases it ──► remove finalizer and condition
//! ```
//! A plan takes one step, guarded by the Service's resourceVersion. All writes go to `services/status`, the finalizer too,
//! because stock's role for this controller allows nothing else.

use std::time::Duration;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{api_time, has_finalizer, is_deleting};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::reconcile::world::provider::{Balancer, withdraw};
use balsa_controller_runtime::reconcile::world::{Change, World};
use balsa_controller_runtime::service::{condition, ingress};
use balsa_controller_runtime::target::Target;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{LoadBalancerIngress, Service};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use serde_json::{Value, json};

pub const CONTROLLER: Controller =
    Controller { name: "service-lb-controller", workers: 1, keys: &keys, plan: &plan };

pub(super) const FINALIZER: &str = "service.kubernetes.io/load-balancer-cleanup";
/// The cause of a refusal may end without a change that the provider hears of.
const REFUSAL_RETRY: Duration = Duration::from_secs(60);

/// Makes the writes of one plan.
pub(super) struct Steps<'a> {
    pub service: &'a Service,
    pub condition_type: &'static str,
    pub now: Timestamp,
}

pub(super) fn write(service: &Service, patch: Value) -> Action {
    Action::Patch { target: Target::exactly(service), subresource: "status", patch }
}

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    let mut keys = world.settings.cloud.provider.affected_services(world, change);
    if let Change::Service(delta) = change {
        keys.push(delta.key());
    }
    keys
}

fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let provider = &world.settings.cloud.provider;
    let service = world.services.find(key);
    let releases = provider.release_unused(world, key);
    let Some(service) = service.filter(|_| releases.is_empty()) else { return releases };
    let steps = Steps { service: &service, condition_type: provider.condition_type(), now };
    let type_ = service.spec.as_ref().and_then(|spec| spec.type_.as_deref());
    let is_accepted = type_ == Some("LoadBalancer") && provider.accepts(&service);
    let is_held = has_finalizer(&service.metadata, FINALIZER);
    if !is_accepted || is_deleting(&service.metadata) {
        // Other implementations use the same finalizer, so it alone proves nothing.
        let is_ours = steps.condition().is_some() || (is_accepted && is_held);
        return if is_ours { steps.clean_up() } else { Vec::new() };
    }
    if !is_held {
        return steps.adopt();
    }
    match provider.ensure_balancer(world, &service) {
        Balancer::InProgress(actions) => actions,
        Balancer::Ready(ingress) => steps.publish(&ingress),
        Balancer::Refused { reason, message } => steps.refuse(reason, &message),
    }
}

impl Steps<'_> {
    fn adopt(&self) -> Vec<Action> {
        let condition =
            self.condition().cloned().unwrap_or_else(|| self.new_condition(["False", "Pending", ""]));
        vec![self.mark(Some(&condition)), self.note("EnsuringLoadBalancer", "Ensuring load balancer")]
    }

    fn publish(&self, ingress: &[LoadBalancerIngress]) -> Vec<Action> {
        let Some(write) = self.set_status(ingress, ["True", "Ensured", ""]) else { return Vec::new() };
        vec![write, self.note("EnsuredLoadBalancer", "Ensured load balancer")]
    }

    fn refuse(&self, reason: &str, message: &str) -> Vec<Action> {
        let Some(write) = self.set_status(&[], ["False", reason, message]) else {
            return vec![Action::LookAgain { after: REFUSAL_RETRY }];
        };
        let message = format!("Error syncing load balancer: {message}");
        vec![write, Action::note(self.service, Severity::Warning, "SyncLoadBalancerFailed", message)]
    }

    fn clean_up(&self) -> Vec<Action> {
        if ingress(self.service).is_empty() {
            vec![self.mark(None), self.note("DeletedLoadBalancer", "Deleted load balancer")]
        } else {
            vec![withdraw(self.service), self.note("DeletingLoadBalancer", "Deleting load balancer")]
        }
    }

    /// Adds the condition and the finalizer together, or removes both.
    fn mark(&self, condition: Option<&Condition>) -> Action {
        let present = self.service.metadata.finalizers.iter().flatten().map(String::as_str);
        let finalizers: Vec<_> =
            present.filter(|one| *one != FINALIZER).chain(condition.map(|_| FINALIZER)).collect();
        let status = json!({ "conditions": self.conditions_with(condition) });
        write(self.service, json!({ "metadata": { "finalizers": finalizers }, "status": status }))
    }

    pub(super) fn set_status(&self, wanted: &[LoadBalancerIngress], words: [&str; 3]) -> Option<Action> {
        let condition = self.new_condition(words);
        if ingress(self.service) == wanted && self.condition() == Some(&condition) {
            return None;
        }
        let balancer = json!({ "ingress": (!wanted.is_empty()).then_some(wanted) });
        let status =
            json!({ "conditions": self.conditions_with(Some(&condition)), "loadBalancer": balancer });
        Some(write(self.service, json!({ "status": status })))
    }

    fn condition(&self) -> Option<&Condition> {
        condition(self.service, self.condition_type)
    }

    fn new_condition(&self, words: [&str; 3]) -> Condition {
        let [status, reason, message] = words.map(str::to_owned);
        let unchanged = self.condition().filter(|old| old.status == status);
        let last_transition_time =
            unchanged.map_or(api_time(self.now), |old| old.last_transition_time.clone());
        let type_ = self.condition_type.to_owned();
        Condition { type_, status, reason, message, last_transition_time, observed_generation: None }
    }

    pub(super) fn conditions_with(&self, ours: Option<&Condition>) -> Vec<Condition> {
        let present = self.service.status.iter().flat_map(|status| status.conditions.iter().flatten());
        present.filter(|one| one.type_ != self.condition_type).chain(ours).cloned().collect()
    }

    fn note(&self, reason: &str, message: &str) -> Action {
        Action::note(self.service, Severity::Normal, reason, message.to_owned())
    }
}
