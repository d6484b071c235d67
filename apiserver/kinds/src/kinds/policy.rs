//! Policies: disruption budgets and priorities.

use balsa_machinery::names;
use balsa_schema::error::FieldError;
use serde_json::{Value, json};

use super::bounds::USER_PRIORITY;
use super::cursor::judge_change;
use super::default_rules::Constant::*;
use super::default_rules::{Rule, fill};
use super::{Hooks, conditions, selector};
use crate::check::{self, Errors, count_or_percent, immutable};
use crate::walk::{flag, int, set, set_absent, text};

pub(super) const DISRUPTION_BUDGET: Hooks = Hooks {
    default: |budget| set_absent(budget, "spec", json!({})),
    prepare_create: |budget| {
        let counts =
            json!({"currentHealthy": 0, "desiredHealthy": 0, "disruptionsAllowed": 0, "expectedPods": 0});
        set(budget, "status", counts);
    },
    validate: validate_budget,
    validate_status: |new, old| {
        judge_change(new, old, |new, _| {
            conditions::validate(new.at("status.conditions"));
            new.at("status").none_negative(&[
                "disruptionsAllowed",
                "currentHealthy",
                "desiredHealthy",
                "expectedPods",
            ]);
        })
    },
    name: names::path_segment,
    ..Hooks::NONE
};
pub(super) const PRIORITY_CLASS: Hooks = Hooks {
    default: |class| fill(class, &[Rule("", "preemptionPolicy", Text("PreemptLowerPriority"))]),
    validate: validate_priority,
    validate_update: |new, old| {
        let mut errors = Vec::new();
        if int(new, "/value").unwrap_or(0) != int(old, "/value").unwrap_or(0) {
            errors.push(FieldError::forbidden("value", "may not be changed in an update."));
        }
        immutable(new, old, "/preemptionPolicy", &mut errors);
        errors
    },
    ..Hooks::NONE
};

fn validate_budget(budget: &Value) -> Errors {
    let mut errors = Vec::new();
    let spec = budget.get("spec").unwrap_or(&Value::Null);
    if spec.get("minAvailable").is_some() && spec.get("maxUnavailable").is_some() {
        let detail = "minAvailable and maxUnavailable cannot be both set";
        errors.push(FieldError::invalid("spec", spec.clone(), detail));
    }
    count_or_percent(spec, "spec", "minAvailable", true, &mut errors);
    count_or_percent(spec, "spec", "maxUnavailable", true, &mut errors);
    if let Some(pods) = spec.get("selector") {
        selector::validate(pods, "spec.selector", &mut errors);
    }
    check::one_of(
        spec,
        "spec",
        "unhealthyPodEvictionPolicy",
        &["AlwaysAllow", "IfHealthyBudget"],
        &mut errors,
    );
    errors
}

fn validate_priority(class: &Value) -> Errors {
    let mut errors = Vec::new();
    let (name, value) = (text(class, "/metadata/name"), int(class, "/value").unwrap_or(0));
    if name.starts_with("system-") {
        let reserved = "priority class names with 'system-' prefix are reserved for system use only. error: ";
        errors.extend(
            system_class_error(class, name, value)
                .map(|why| FieldError::forbidden("metadata.name", format!("{reserved}{why}"))),
        );
    } else if value > USER_PRIORITY {
        let detail = format!("maximum allowed value of a user defined priority is {USER_PRIORITY}");
        errors.push(FieldError::forbidden("value", detail));
    }
    if check::required(class, "", "preemptionPolicy", &mut errors) {
        check::one_of(class, "", "preemptionPolicy", &["Never", "PreemptLowerPriority"], &mut errors);
    }
    errors
}

fn system_class_error(class: &Value, name: &str, value: i64) -> Option<String> {
    let wanted = match name {
        "system-cluster-critical" => 2 * USER_PRIORITY,
        "system-node-critical" => 2 * USER_PRIORITY + 1000,
        _ => return Some(format!("{name} is not a known system priority class")),
    };
    if value != wanted {
        return Some(format!("value of {name} PriorityClass must be {wanted}"));
    }
    flag(class, "/globalDefault").then(|| format!("globalDefault of {name} PriorityClass must be false"))
}
