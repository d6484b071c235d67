//! The status of a budget. The zero of `disruptionsAllowed` is what protects the pods, so it is the answer to every doubt.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_controller_runtime::object::{api_time, is_deleting, key_of, name_of, plus_seconds, time_until};
use balsa_controller_runtime::pod::is_ready;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};

use super::expected::Expected;
use crate::condition;

/// An evicted pod that is not on its way out by then was not deleted (stock: DeletionTimeout).
const DELETION_TIMEOUT_SECONDS: i64 = 2 * 60;

const DISRUPTION_ALLOWED: &str = "DisruptionAllowed";

pub fn counted(
    budget: &PodDisruptionBudget,
    pods: &[Arc<Pod>],
    expected: &Expected,
    now: Timestamp,
) -> Vec<Action> {
    let mut disrupted = BTreeMap::new();
    let mut notes = Vec::new();
    let mut next_expiry = None;
    let present = status_of(budget);
    let evicted = present.disrupted_pods.clone().unwrap_or_default();
    for pod in pods.iter().filter(|pod| !is_deleting(&pod.metadata)) {
        let name = name_of(&pod.metadata);
        let Some(since) = evicted.get(name) else { continue };
        match time_until(plus_seconds(since.0, DELETION_TIMEOUT_SECONDS), now) {
            Some(after) => {
                disrupted.insert(name.to_owned(), since.clone());
                next_expiry = Some(next_expiry.map_or(after, |soonest| after.min(soonest)));
            }
            None => notes.push(not_deleted(budget, pod)),
        }
    }
    let healthy = count_healthy(pods, &disrupted);
    let spare = healthy.saturating_sub(expected.healthy).max(0);
    // No pods are expected: the first ones must not go before they are counted.
    let allowed = if expected.pods > 0 { spare } else { 0 };
    let mut status = PodDisruptionBudgetStatus {
        current_healthy: Some(healthy),
        desired_healthy: Some(expected.healthy),
        expected_pods: Some(expected.pods),
        disruptions_allowed: Some(allowed),
        disrupted_pods: Some(disrupted).filter(|disrupted| !disrupted.is_empty()),
        observed_generation: budget.metadata.generation,
        conditions: present.conditions.clone(),
    };
    let (value, reason) =
        if allowed > 0 { ("True", "SufficientPods") } else { ("False", "InsufficientPods") };
    set_condition(&mut status, value, reason, String::new(), now);
    if pods.is_empty() {
        let message = "No matching pods found".to_owned();
        notes.push(Action::note(budget, Severity::Normal, "NoPods", message));
    }
    if expected.has_unmanaged {
        notes.push(unmanaged(budget));
    }
    let mut actions = changed(budget, status, notes);
    actions.extend(next_expiry.map(|after| Action::LookAgain { after }));
    actions
}

/// None is allowed while it is not known how many pods there should be. The counts stay as they were.
pub fn failed(budget: &PodDisruptionBudget, why: String, now: Timestamp) -> Vec<Action> {
    let mut status = status_of(budget);
    status.disruptions_allowed = Some(0);
    let message = format!("Failed to calculate the number of expected pods: {why}");
    set_condition(&mut status, "False", "SyncFailed", why, now);
    let note = Action::note(budget, Severity::Warning, "CalculateExpectedPodCountFailed", message);
    changed(budget, status, vec![note])
}

/// The status as stored, with absent counts written out as zeros.
fn status_of(budget: &PodDisruptionBudget) -> PodDisruptionBudgetStatus {
    let status = budget.status.clone().unwrap_or_default();
    PodDisruptionBudgetStatus {
        current_healthy: status.current_healthy.or(Some(0)),
        desired_healthy: status.desired_healthy.or(Some(0)),
        expected_pods: status.expected_pods.or(Some(0)),
        disruptions_allowed: status.disruptions_allowed.or(Some(0)),
        disrupted_pods: status.disrupted_pods.filter(|disrupted| !disrupted.is_empty()),
        ..status
    }
}

/// Writes the status if it differs. Users are told only then: a note at each look would never end.
fn changed(
    budget: &PodDisruptionBudget,
    status: PodDisruptionBudgetStatus,
    notes: Vec<Action>,
) -> Vec<Action> {
    if status == status_of(budget) {
        return Vec::new();
    }
    let update = Action::update_status(PodDisruptionBudget { status: Some(status), ..budget.clone() });
    std::iter::once(update).chain(notes).collect()
}

fn count_healthy(pods: &[Arc<Pod>], disrupted: &BTreeMap<String, Time>) -> i32 {
    let is_healthy = |pod: &&Arc<Pod>| {
        is_ready(pod) && !is_deleting(&pod.metadata) && !disrupted.contains_key(name_of(&pod.metadata))
    };
    i32::try_from(pods.iter().filter(is_healthy).count()).unwrap_or(i32::MAX)
}

fn set_condition(
    status: &mut PodDisruptionBudgetStatus,
    value: &str,
    reason: &str,
    message: String,
    now: Timestamp,
) {
    let since = condition::find(&status.conditions, DISRUPTION_ALLOWED).filter(|old| old.status == value);
    let condition = Condition {
        type_: DISRUPTION_ALLOWED.to_owned(),
        status: value.to_owned(),
        reason: reason.to_owned(),
        message,
        observed_generation: status.observed_generation,
        last_transition_time: since.map_or_else(|| api_time(now), |since| since.last_transition_time.clone()),
    };
    condition::set(&mut status.conditions, condition);
}

fn not_deleted(budget: &PodDisruptionBudget, pod: &Pod) -> Action {
    let budget = key_of(&budget.metadata);
    let message = format!("Pod was expected by PDB {budget} to be deleted but it wasn't");
    Action::note(pod, Severity::Warning, "NotDeleted", message)
}

fn unmanaged(budget: &PodDisruptionBudget) -> Action {
    let message = "Some selected pods have no controller, so it is not known how many there should be. Set \
                   .spec.minAvailable to a number to count them in."
        .to_owned();
    Action::note(budget, Severity::Warning, "UnmanagedPods", message)
}
