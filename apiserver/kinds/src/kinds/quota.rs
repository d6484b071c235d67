//! ResourceQuotas: the names of what they limit, and the scopes that go with these.

use std::collections::BTreeSet;

use serde_json::Value;

use super::amounts::to_thousandths;
use super::cursor::{Cursor, judge, judge_change};
use super::{Hooks, resource_names};
use crate::check::IMMUTABLE;
use crate::walk::child;

const OF_PODS: &[&str] =
    &["pods", "cpu", "memory", "limits.cpu", "limits.memory", "requests.cpu", "requests.memory"];
const ONLY_EXISTS: &str = "must be 'Exists' when scope is any of ResourceQuotaScopeTerminating, \
    ResourceQuotaScopeNotTerminating, ResourceQuotaScopeBestEffort, ResourceQuotaScopeNotBestEffort or \
    ResourceQuotaScopeCrossNamespacePodAffinity";

pub(super) const HOOKS: Hooks = Hooks {
    default: |quota| {
        child(quota, "spec");
        to_thousandths(quota, &["spec.hard", "status.hard", "status.used"]);
    },
    validate: |quota| judge(quota, |quota| spec(quota.at("spec"))),
    validate_update: |new, old| judge(new, |new| same_scopes(new.at("spec.scopes"), &old["spec"]["scopes"])),
    validate_status: |new, old| {
        judge_change(new, old, |new, _| {
            amounts(new.at("status.hard"));
            amounts(new.at("status.used"));
        })
    },
    ..Hooks::NONE
};

fn spec(spec: Cursor) {
    let (hard, scopes) = (spec.at("hard"), spec.at("scopes"));
    amounts(hard);
    if scopes.items().any(|scope| resources_of(scope.text()).is_none()) {
        scopes.invalid("unsupported scope");
    }
    compatible(scopes, &texts(&scopes), hard);
    let expressions = spec.at("scopeSelector.matchExpressions");
    expressions.items().for_each(|item| requirement(expressions.holding(item.value)));
    compatible(expressions, &expressions.items().map(|item| item.text_of("scopeName")).collect(), hard);
}

fn amounts(list: Cursor) {
    for (name, amount) in list.entries() {
        amount.name_as(name, resource_names::of_quota);
        resource_names::amount(name, amount);
    }
}

/// Returns the standard resources that a scope can count, or None if there is no such scope.
fn resources_of(scope: &str) -> Option<&'static [&'static str]> {
    match scope {
        "BestEffort" => Some(&["pods"]),
        "NotBestEffort"
        | "Terminating"
        | "NotTerminating"
        | "PriorityClass"
        | "CrossNamespacePodAffinity" => Some(OF_PODS),
        "VolumeAttributesClass" => Some(&["persistentvolumeclaims", "requests.storage"]),
        _ => None,
    }
}

fn compatible(place: Cursor, scopes: &BTreeSet<&str>, hard: Cursor) {
    let misses = |counted: &[&str]| {
        hard.entries()
            .any(|(name, _)| resource_names::is_standard_for_quota(name) && !counted.contains(&name))
    };
    if scopes.iter().filter_map(|scope| resources_of(scope)).any(misses) {
        place.invalid("unsupported scope applied to resource");
    }
    if scopes.iter().filter_map(|scope| scope.strip_prefix("Not")).any(|opposite| scopes.contains(opposite)) {
        place.invalid("conflicting scopes");
    }
}

fn requirement(requirement: Cursor) {
    let [scope, operator, values] = ["scopeName", "operator", "values"].map(|field| requirement.at(field));
    if resources_of(scope.text()).is_none() {
        scope.invalid_as(scope.text(), "unsupported scope");
    } else if !matches!(scope.text(), "PriorityClass" | "VolumeAttributesClass")
        && operator.text() != "Exists"
    {
        operator.invalid_as(operator.text(), ONLY_EXISTS);
    }
    match (operator.text(), values.is_empty()) {
        ("In" | "NotIn", false) | ("Exists" | "DoesNotExist", true) => {}
        ("In" | "NotIn", true) => {
            values.missing("must be at least one value when `operator` is 'In' or 'NotIn' for scope selector")
        }
        ("Exists" | "DoesNotExist", false) => {
            values.invalid("must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope selector")
        }
        (other, _) => operator.invalid_as(other, "not a valid selector operator"),
    }
}

fn same_scopes(scopes: Cursor, before: &Value) {
    if texts(&scopes) != texts(&scopes.holding(before)) {
        scopes.invalid(IMMUTABLE);
    }
}

fn texts<'a>(list: &'a Cursor) -> BTreeSet<&'a str> {
    list.items().map(|item| item.text()).collect()
}
