//! What a job's failure policy says of a failed pod: the first rule that matches decides.

use balsa_controller_runtime::object::key_of;
use k8s_openapi::api::batch::v1::{
    PodFailurePolicy, PodFailurePolicyOnExitCodesRequirement, PodFailurePolicyOnPodConditionsPattern,
    PodFailurePolicyRule,
};
use k8s_openapi::api::core::v1::{ContainerStatus, Pod};

#[derive(Debug, PartialEq)]
pub enum Judgement {
    Counts,
    Ignored,
    FailsIndex,
    /// With the message for the job's condition.
    FailsJob(String),
}

pub fn judge(policy: Option<&PodFailurePolicy>, pod: &Pod) -> Judgement {
    let rules = policy.iter().flat_map(|policy| &policy.rules).enumerate();
    let matching = rules.filter_map(|(number, rule)| Some((number, rule, matched(rule, pod)?)));
    let Some((number, rule, what)) = matching.into_iter().next() else { return Judgement::Counts };
    match rule.action.as_str() {
        "Ignore" => Judgement::Ignored,
        "FailIndex" => Judgement::FailsIndex,
        "FailJob" => Judgement::FailsJob(format!("{what} matching FailJob rule at index {number}")),
        _ => Judgement::Counts,
    }
}

/// What of the pod the rule matches.
fn matched(rule: &PodFailurePolicyRule, pod: &Pod) -> Option<String> {
    let key = key_of(&pod.metadata);
    if let Some(wanted) = &rule.on_exit_codes {
        let (container, code) = exit_code(wanted, pod)?;
        return Some(format!("Container {container} for pod {key} failed with exit code {code}"));
    }
    let condition = condition(rule.on_pod_conditions.as_deref()?, pod)?;
    Some(format!("Pod {key} has condition {condition}"))
}

/// The first container that failed as the rule wants it; init containers come last.
fn exit_code<'a>(wanted: &PodFailurePolicyOnExitCodesRequirement, pod: &'a Pod) -> Option<(&'a str, i32)> {
    let status = pod.status.as_ref()?;
    let containers = status.container_statuses.iter().chain(&status.init_container_statuses).flatten();
    let named = |container: &&ContainerStatus| {
        wanted.container_name.as_ref().is_none_or(|name| *name == container.name)
    };
    containers.filter(named).find_map(|container| {
        let code = container.state.as_ref()?.terminated.as_ref()?.exit_code;
        let is_listed = wanted.values.contains(&code);
        let fits = match wanted.operator.as_str() {
            "In" => is_listed,
            "NotIn" => !is_listed,
            _ => false,
        };
        (code != 0 && fits).then_some((container.name.as_str(), code))
    })
}

fn condition<'a>(patterns: &[PodFailurePolicyOnPodConditionsPattern], pod: &'a Pod) -> Option<&'a str> {
    let conditions = pod.status.as_ref()?.conditions.as_ref()?;
    let fits = |type_: &str, status: &str| {
        patterns
            .iter()
            .any(|pattern| pattern.type_ == type_ && pattern.status.as_deref().unwrap_or("True") == status)
    };
    let found = conditions.iter().find(|condition| fits(&condition.type_, &condition.status));
    found.map(|condition| condition.type_.as_str())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{Judgement, judge};

    #[test]
    fn the_first_rule_that_matches_decides() {
        let policy = serde_json::from_value(json!({ "rules": [
            { "action": "FailJob", "onExitCodes": { "containerName": "main", "operator": "In", "values": [42] } },
            { "action": "Ignore", "onPodConditions": [{ "type": "DisruptionTarget", "status": "True" }] },
            { "action": "FailIndex", "onExitCodes": { "operator": "NotIn", "values": [1] } },
        ] }))
        .expect("a policy");
        let pod = |container: &str, code: i32, conditions: serde_json::Value| {
            serde_json::from_value(json!({
                "metadata": { "namespace": "ns", "name": "p" },
                "status": { "phase": "Failed", "conditions": conditions, "containerStatuses": [{
                    "name": container, "image": "", "imageID": "", "ready": false, "restartCount": 0,
                    "state": { "terminated": { "exitCode": code } },
                }] },
            }))
            .expect("a pod")
        };
        let disrupted = json!([{ "type": "DisruptionTarget", "status": "True" }]);
        for (container, code, conditions, wanted) in [
            (
                "main",
                42,
                json!([]),
                Judgement::FailsJob(
                    "Container main for pod ns/p failed with exit code 42 matching FailJob rule at index 0"
                        .to_owned(),
                ),
            ),
            ("side", 42, disrupted.clone(), Judgement::Ignored),
            ("side", 42, json!([]), Judgement::FailsIndex),
            ("side", 1, json!([]), Judgement::Counts),
            ("main", 0, json!([]), Judgement::Counts),
        ] {
            assert_eq!(judge(Some(&policy), &pod(container, code, conditions)), wanted);
        }
        assert_eq!(judge(None, &pod("main", 42, disrupted)), Judgement::Counts);
    }
}
