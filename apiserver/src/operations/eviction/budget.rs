//! What a disruption budget has to say about the eviction of a pod: pure rules over both objects.
//!
//! The disruption controller counts healthy pods and writes `disruptionsAllowed`. Until it has seen the newest
//! budget (`observedGeneration`), nothing is allowed. An eviction takes one off and notes the pod in `disruptedPods`, so that
//! the controller does not count it as healthy while it ends.

use std::collections::BTreeMap;

use balsa_kinds::kinds::selector;
use balsa_kinds::meta::{format_time, is_deleting};
use balsa_kinds::walk::{child, entries, int, items, set, text};
use balsa_schema::error::{ApiError, GroupResource, StatusCause, StatusDetails};
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::limits;

const REFUSED: &str = "Cannot evict pod as it would violate the pod's disruption budget.";
const CONDITION: &str = "DisruptionAllowed";
/// Seconds after which a client may ask again about a budget that is being counted.
const RETRY_SECONDS: u32 = 10;

/// What the eviction of a pod needs.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Need {
    /// It has ended or is ending.
    Nothing,
    /// It does not run yet, and must not have begun to when it is deleted.
    Unchanged,
    /// Its budget must allow it.
    Budget,
}

pub(super) fn need(pod: &Value) -> Need {
    match text(pod, "/status/phase") {
        "Succeeded" | "Failed" => Need::Nothing,
        _ if is_deleting(pod) => Need::Nothing,
        "Pending" => Need::Unchanged,
        _ => Need::Budget,
    }
}

/// A budget without a selector selects nothing; one with an empty selector selects every pod of its namespace.
pub(super) fn selects(budget: &Value, labels: &BTreeMap<String, String>) -> bool {
    let selector = budget.pointer("/spec/selector").filter(|selector| !selector.is_null());
    selector.and_then(selector::parse).is_some_and(|s| s.matches(labels))
}

/// Whether the pod can go without using up a disruption: it is not healthy, and counts for nothing.
pub(super) fn spares(pod: &Value, budget: &Value) -> bool {
    let is_ready = items(pod, "/status/conditions")
        .iter()
        .any(|condition| condition["type"] == "Ready" && condition["status"] == "True");
    if is_ready {
        return false;
    }
    let desired = count(budget, "desiredHealthy");
    text(budget, "/spec/unhealthyPodEvictionPolicy") == "AlwaysAllow"
        || (desired > 0 && count(budget, "currentHealthy") >= desired)
}

fn count(budget: &Value, field: &str) -> i64 {
    int(budget, &format!("/status/{field}")).unwrap_or(0)
}

/// The budget after this eviction, or the refusal.
pub(super) fn spent(budget: &Value, pod: &str, now: Timestamp) -> Result<Value, ApiError> {
    let name = text(budget, "/metadata/name");
    let forbidden =
        |why: &str| ApiError::forbidden(&GroupResource::new("policy", "poddisruptionbudget"), name, why);
    if count(budget, "observedGeneration") < int(budget, "/metadata/generation").unwrap_or(0) {
        return Err(being_processed(name));
    }
    let allowed = count(budget, "disruptionsAllowed");
    if allowed < 0 {
        return Err(forbidden("pdb disruptions allowed is negative"));
    }
    if entries(budget, "/status/disruptedPods").count() > limits::DISRUPTED_PODS {
        return Err(forbidden(
            "DisruptedPods map too big - too many evictions not confirmed by PDB controller",
        ));
    }
    if allowed == 0 {
        return Err(refused(&why_none(budget, name), None));
    }
    let mut new = budget.clone();
    let status = child(&mut new, "status");
    set(status, "disruptionsAllowed", allowed - 1);
    set(child(status, "disruptedPods"), pod, format_time(now));
    if allowed == 1 {
        set_used_up(status, now);
    }
    Ok(new)
}

fn why_none(budget: &Value, name: &str) -> String {
    let conditions = items(budget, "/status/conditions");
    let condition = conditions.iter().find(|condition| condition["type"] == CONDITION);
    let refusal = condition.filter(|condition| condition["status"] == "False");
    let (reason, message) = refusal.map_or(("", ""), |c| (text(c, "/reason"), text(c, "/message")));
    let (desired, current) = (count(budget, "desiredHealthy"), count(budget, "currentHealthy"));
    // After a failed sync the counts are not to be trusted.
    if reason == "SyncFailed" && !message.is_empty() {
        format!(
            "The disruption budget {name} does not allow evicting pods currently because it failed sync: {message}"
        )
    } else if current <= desired {
        format!("The disruption budget {name} needs {desired} healthy pods and has {current} currently")
    } else if !message.is_empty() {
        format!("The disruption budget {name} does not allow evicting pods currently ({reason}): {message}")
    } else {
        format!("The disruption budget {name} does not allow evicting pods currently")
    }
}

/// The condition that goes with a budget of which nothing is left.
fn set_used_up(status: &mut Value, now: Timestamp) {
    let mut conditions = items(status, "/conditions").to_vec();
    let at = conditions.iter().position(|condition| condition["type"] == CONDITION).unwrap_or_else(|| {
        conditions.push(json!({ "type": CONDITION }));
        conditions.len() - 1
    });
    let condition = &mut conditions[at];
    if condition["status"] != "False" {
        set(condition, "lastTransitionTime", format_time(now));
    }
    for (field, value) in [("status", "False"), ("reason", "InsufficientPods"), ("message", "")] {
        set(condition, field, value);
    }
    if let Some(generation) = int(status, "/observedGeneration") {
        set(&mut conditions[at], "observedGeneration", generation);
    }
    set(status, "conditions", conditions);
}

/// Nobody has counted yet, or the pod changed while it was looked at.
pub(super) fn being_processed(name: &str) -> ApiError {
    let why = format!("The disruption budget {name} is still being processed by the server.");
    refused(&why, Some(RETRY_SECONDS))
}

fn refused(why: &str, retry_after_seconds: Option<u32>) -> ApiError {
    let cause =
        StatusCause { reason: "DisruptionBudget".into(), message: why.to_owned(), field: String::new() };
    let details = StatusDetails { causes: vec![cause], retry_after_seconds, ..Default::default() };
    ApiError::new(429, "TooManyRequests", REFUSED, Some(details))
}

pub(super) fn more_than_one() -> ApiError {
    let message =
        "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.";
    ApiError::new(500, "", message, None)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp::UNIX_EPOCH;

    fn budget(status: Value) -> Value {
        json!({"metadata": {"name": "b", "generation": 2}, "spec": {}, "status": status})
    }

    /// Code, pause and cause of the refusal.
    fn refusal(status: Value) -> String {
        let error = spent(&budget(status), "p", NOW).expect_err("a refusal");
        let details = error.status().details.clone().unwrap_or_default();
        let cause = details.causes.first().map_or_else(|| error.to_string(), |cause| cause.message.clone());
        format!("{} {:?} {cause}", error.code(), details.retry_after_seconds)
    }

    #[test]
    fn refusals_say_what_is_missing() {
        let condition = |reason: &str, message: &str| json!([{"type": "DisruptionAllowed", "status": "False", "reason": reason, "message": message}]);
        let cases = [
            (json!({}), "429 Some(10) The disruption budget b is still being processed by the server."),
            (
                json!({"observedGeneration": 1, "disruptionsAllowed": 1}),
                "429 Some(10) The disruption budget b is still being processed by the server.",
            ),
            (
                json!({"observedGeneration": 2, "desiredHealthy": 2, "currentHealthy": 1}),
                "429 None The disruption budget b needs 2 healthy pods and has 1 currently",
            ),
            (
                json!({"observedGeneration": 2, "conditions": condition("SyncFailed", "no scale")}),
                "429 None The disruption budget b does not allow evicting pods currently because it failed sync: no scale",
            ),
            (
                json!({"observedGeneration": 2, "currentHealthy": 1, "conditions": condition("Other", "wait")}),
                "429 None The disruption budget b does not allow evicting pods currently (Other): wait",
            ),
            (
                json!({"observedGeneration": 2, "currentHealthy": 1}),
                "429 None The disruption budget b does not allow evicting pods currently",
            ),
            (
                json!({"observedGeneration": 2, "disruptionsAllowed": -1}),
                "403 None poddisruptionbudget.policy \"b\" is forbidden: pdb disruptions allowed is negative",
            ),
        ];
        for (status, expected) in cases {
            assert_eq!(refusal(status), expected);
        }
    }

    #[test]
    fn an_eviction_uses_up_one_disruption() {
        let before = budget(json!({"observedGeneration": 2, "disruptionsAllowed": 2}));
        let once = spent(&before, "p", NOW).expect("allowed");
        assert_eq!(
            once["status"],
            json!({"observedGeneration": 2, "disruptionsAllowed": 1, "disruptedPods": {"p": "1970-01-01T00:00:00Z"}})
        );
        let twice = spent(&once, "q", NOW).expect("allowed");
        assert_eq!(twice["status"]["disruptedPods"].as_object().map(serde_json::Map::len), Some(2));
        assert_eq!(
            twice["status"]["conditions"],
            json!([{
                "type": "DisruptionAllowed", "status": "False", "reason": "InsufficientPods", "message": "",
                "observedGeneration": 2, "lastTransitionTime": "1970-01-01T00:00:00Z",
            }])
        );
        assert_eq!(spent(&twice, "r", NOW).expect_err("used up").code(), 429);
    }

    #[test]
    fn pods_that_are_not_healthy_go_by_the_policy() {
        let pod = |ready: &str| json!({"status": {"conditions": [{"type": "Ready", "status": ready}]}});
        let with = |policy: &str, current: i64| json!({"spec": {"unhealthyPodEvictionPolicy": policy}, "status": {"desiredHealthy": 1, "currentHealthy": current}});
        let cases = [
            ("True", "AlwaysAllow", 1, false),
            ("False", "AlwaysAllow", 0, true),
            ("False", "IfHealthyBudget", 0, false),
            ("False", "IfHealthyBudget", 1, true),
            ("False", "", 1, true),
        ];
        for (ready, policy, current, expected) in cases {
            assert_eq!(spares(&pod(ready), &with(policy, current)), expected, "{ready} {policy} {current}");
        }
    }

    #[test]
    fn only_running_pods_need_a_budget() {
        let phase = |phase: &str| json!({"metadata": {}, "status": {"phase": phase}});
        let mut ending = phase("Running");
        ending["metadata"]["deletionTimestamp"] = json!("1970-01-01T00:00:00Z");
        let needs = ["Succeeded", "Failed", "Pending", "Running", ""].map(|word| need(&phase(word)));
        assert_eq!(needs, [Need::Nothing, Need::Nothing, Need::Unchanged, Need::Budget, Need::Budget]);
        assert_eq!(need(&ending), Need::Nothing);
    }

    #[test]
    fn no_selector_selects_nothing_and_an_empty_one_everything() {
        let labels = BTreeMap::from([("app".to_owned(), "web".to_owned())]);
        for (selector, expected) in [
            (Value::Null, false),
            (json!({}), true),
            (json!({"matchLabels": {"app": "web"}}), true),
            (json!({"matchLabels": {"app": "db"}}), false),
            (json!({"matchExpressions": [{"key": "app", "operator": "Near"}]}), false),
        ] {
            assert_eq!(selects(&json!({"spec": {"selector": selector}}), &labels), expected, "{selector}");
        }
    }
}
