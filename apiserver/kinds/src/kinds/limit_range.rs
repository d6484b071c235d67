//! LimitRanges: the bounds and defaults of resources in a namespace, which must not contradict each other.

use std::collections::BTreeSet;

use balsa_machinery::names;
use serde_json::Value;

use super::amounts::to_thousandths;
use super::cursor::{Cursor, judge};
use super::{Hooks, resource_names};
use crate::walk::{child, each_mut, entries, remove_if_empty, set_absent, text};

pub(super) const HOOKS: Hooks = Hooks {
    default: default_limit_range,
    prepare_create: drop_empty_limits,
    prepare_update: |range, _| drop_empty_limits(range),
    validate: |range| judge(range, validate),
    ..Hooks::NONE
};

const LIMIT_LISTS: &[&str] = &[
    "spec.limits[].max",
    "spec.limits[].min",
    "spec.limits[].default",
    "spec.limits[].defaultRequest",
    "spec.limits[].maxLimitRequestRatio",
];

fn drop_empty_limits(range: &mut Value) {
    remove_if_empty(child(range, "spec"), "limits");
}

/// Limits of containers without a default are their maximum; requests follow the limits, or the minimum.
fn default_limit_range(range: &mut Value) {
    child(range, "spec");
    to_thousandths(range, LIMIT_LISTS);
    each_mut(range, "spec.limits[]", &mut |limit| {
        if text(limit, "/type") != "Container" {
            return;
        }
        for (source, target) in [("max", "default"), ("default", "defaultRequest"), ("min", "defaultRequest")]
        {
            let amounts: Vec<(String, Value)> =
                entries(limit, &format!("/{source}")).map(|(k, v)| (k.clone(), v.clone())).collect();
            for (name, amount) in amounts {
                set_absent(child(limit, target), &name, amount);
            }
        }
    });
}

fn validate(range: Cursor) {
    range.at("spec.limits").items().for_each(limit);
    range.at("spec.limits").unique("type");
}

fn limit(limit: Cursor) {
    let kind = limit.at("type");
    match kind.text() {
        "Pod" => {
            limit.forbid_all(&["default", "defaultRequest"], "may not be specified when `type` is 'Pod'")
        }
        "PersistentVolumeClaim" if !limit.has("min.storage") && !limit.has("max.storage") => {
            limit
                .at("limits")
                .missing("either minimum or maximum storage value is required, but neither was provided");
        }
        "Container" | "PersistentVolumeClaim" => {}
        other if other.is_empty() || other.contains('/') => kind.name(names::qualified),
        _ => kind.invalid("must be a standard limit type or fully qualified"),
    }
    let rule = if matches!(kind.text(), "Pod" | "Container") {
        resource_names::of_container
    } else {
        resource_names::any
    };
    let lists = ["min", "defaultRequest", "default", "max", "maxLimitRequestRatio"].map(|list| {
        let is_forbidden = kind.text() == "Pod" && list.starts_with("default");
        if is_forbidden { limit.at(list).holding(&Value::Null) } else { limit.at(list) }
    });
    let mut resources = BTreeSet::new();
    for (name, amount) in lists.iter().flat_map(Cursor::entries) {
        amount.name_as(name, rule);
        resources.insert(name);
    }
    for name in resources {
        consistent(name, lists.each_ref().map(|list| list.key(name)));
    }
}

fn consistent(name: &str, [min, request, default, max, ratio]: [Cursor; 5]) {
    // Each row holds the lower and the higher amount with their words, and where the error is reported.
    for (low, low_word, high, high_word, blamed) in [
        (min, "min", max, "max", min),
        (min, "min", request, "default request", request),
        (request, "default request", max, "max", request),
        (request, "default request", default, "default limit", request),
        (min, "min", default, "default", default.holding(min.value)),
        (default, "default", max, "max", default.holding(max.value)),
    ] {
        if let Some((low, high)) = low.quantity().zip(high.quantity()).filter(|(low, high)| low > high) {
            blamed.invalid(format!("{low_word} value {low} is greater than {high_word} value {high}"));
        }
    }
    if let Some(given) = ratio.quantity() {
        if given.milli_value() < 1000 {
            ratio.invalid(format!("ratio {given} is less than 1"));
        }
        let widest = max
            .quantity()
            .zip(min.quantity())
            .map(|(max, min)| max.milli_value() as f64 / min.milli_value() as f64);
        if let Some(widest) = widest.filter(|widest| given.milli_value() as f64 / 1000.0 > *widest) {
            ratio.invalid(format!("ratio {given} is greater than max/min = {widest:.6}"));
        }
    }
    if let Some((limit, asked)) = default.quantity().zip(request.quantity())
        && limit != asked
        && !resource_names::may_overcommit(name)
    {
        request
            .invalid(format!("default value {limit} must equal to defaultRequest value {asked} in {name}"));
    }
}
