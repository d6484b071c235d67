//! HorizontalPodAutoscalers: their target, their metrics, and how fast they scale.

use balsa_machinery::names;
use serde_json::{Value, json};

use super::cursor::{Cursor, judge};
use super::{Hooks, autoscaler_v1, resource_names};
use crate::walk::{child, each_mut, items, set, set_absent};

/// The type of a metric, and the member that describes it.
const SOURCES: [(&str, &str); 5] = [
    ("Object", "object"),
    ("External", "external"),
    ("Pods", "pods"),
    ("Resource", "resource"),
    ("ContainerResource", "containerResource"),
];
/// Stock's bounds: the controller remembers its decisions for this long.
const WINDOW_SECONDS: i64 = 3600;
const PERIOD_SECONDS: i64 = 1800;

pub(super) const HOOKS: Hooks = Hooks {
    default,
    prepare_create: |scaler| set(scaler, "status", json!({"currentMetrics": null, "desiredReplicas": 0})),
    prepare_status: |scaler, _| set_absent(child(scaler, "status"), "currentMetrics", Value::Null),
    validate: |scaler| judge(scaler, |scaler| spec(scaler.at("spec"))),
    validate_status: |new, _| {
        judge(new, |new| {
            new.at("status.currentReplicas").not_negative();
            new.at("status.desiredReplicas").not_negative();
            new.at("status.conditions")
                .items()
                .for_each(|condition| condition.at("observedGeneration").not_negative());
        })
    },
    ..Hooks::NONE
};

/// The defaults are those of the stored form.
pub(super) const V1: Hooks = Hooks {
    default: |scaler| {
        autoscaler_v1::to_v2(scaler);
        autoscaler_v1::from_v2(scaler);
    },
    ..Hooks::NONE
};

pub(super) fn default(scaler: &mut Value) {
    autoscaler_v1::drop_annotations(scaler);
    set_absent(child(scaler, "spec"), "minReplicas", 1);
    let cpu = json!([{
        "type": "Resource",
        "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 80}},
    }]);
    each_mut(scaler, "spec", &mut |spec| {
        if items(spec, "/metrics").is_empty() {
            set(spec, "metrics", cpu.clone());
        }
    });
    each_mut(scaler, "spec.behavior", &mut default_behavior);
}

fn default_behavior(behavior: &mut Value) {
    let fastest = json!([
        {"type": "Pods", "value": 4, "periodSeconds": 15},
        {"type": "Percent", "value": 100, "periodSeconds": 15},
    ]);
    let all_at_once = json!([{"type": "Percent", "value": 100, "periodSeconds": 15}]);
    for (side, policies) in [("scaleUp", fastest), ("scaleDown", all_at_once)] {
        let rules = child(behavior, side);
        set_absent(rules, "policies", policies);
        set_absent(rules, "selectPolicy", "Max");
    }
    set_absent(child(behavior, "scaleUp"), "stabilizationWindowSeconds", 0);
}

fn spec(spec: Cursor) {
    let (low, high) = (spec.at("minReplicas"), spec.at("maxReplicas"));
    if low.is_set() && low.int() < 0 {
        low.invalid("must be greater than or equal to 0");
    }
    match high.int() {
        0 => high.missing("must be set and greater than 0"),
        ..0 => high.invalid("must be greater than or equal to 1"),
        1.. => {}
    }
    if low.is_set() && high.int() < low.int() {
        high.invalid_as(high.int(), "must be greater than or equal to `minReplicas`");
    }
    let target = spec.at("scaleTargetRef");
    reference(target);
    let version = target.text_of("apiVersion");
    if version.find('/').unwrap_or(0) == 0 && target.text_of("kind") != "ReplicationController" {
        target.at("apiVersion").invalid_as(version, "apiVersion must specify API group");
    }
    let metrics = spec.at("metrics");
    metrics.items().for_each(metric);
    if *low.value == 0
        && !metrics.items().any(|metric| matches!(metric.text_of("type"), "Object" | "External"))
    {
        metrics.forbidden(
            "must specify at least one Object or External metric to support scaling to zero replicas",
        );
    }
    spec.at("behavior.scaleUp").if_set(scaling_rules);
    spec.at("behavior.scaleDown").if_set(scaling_rules);
}

fn reference(object: Cursor) {
    object.at("kind").required_name(names::path_segment);
    object.at("name").required_name(names::path_segment);
    let version = object.at("apiVersion");
    if version.text().matches('/').count() > 1 {
        version.invalid(format!("unexpected GroupVersion string: {}", version.text()));
    }
}

fn metric(metric: Cursor) {
    let kind = metric.at("type");
    kind.required_because("must specify a metric source type");
    kind.one_of(&["ContainerResource", "External", "Object", "Pods", "Resource"]);
    let given: Vec<&str> =
        SOURCES.iter().map(|(_, member)| *member).filter(|member| metric.has(member)).collect();
    if let Some(member) = given.first() {
        subject(metric.at(member), member);
        target(metric.at(member).at("target"), member);
    }
    for (name, member) in SOURCES {
        if name == kind.text() && !metric.has(member) {
            metric.at(member).missing("must populate information for the given metric source");
        } else if name != kind.text() && given.len() > 1 {
            metric.forbid_all(&[member], "must populate the given metric source only");
        }
    }
}

/// Checks what is measured.
fn subject(source: Cursor, member: &str) {
    if member == "object" {
        reference(source.at("describedObject"));
    }
    if matches!(member, "resource" | "containerResource") {
        source.at("name").required_because("must specify a resource name");
    } else if source.at("metric.name").required_because("must specify a metric name") {
        source.at("metric.name").name(names::path_segment);
    }
    if member == "containerResource" {
        source.at("name").optional_name(resource_names::of_container);
        source.at("container").required_because("must specify a container");
        source.at("container").optional_name(names::dns_label);
    }
}

fn target(target: Cursor, member: &str) {
    let [kind, value, average, share] =
        ["type", "value", "averageValue", "averageUtilization"].map(|field| target.at(field));
    kind.required_because("must specify a metric target type");
    if !matches!(kind.text(), "Utilization" | "Value" | "AverageValue") {
        kind.invalid_as(kind.text(), "must be either Utilization, Value, or AverageValue");
    }
    value.positive_amount("must be positive");
    average.positive_amount("must be positive");
    share.positive_amount("must be greater than 0");
    match (member, value.is_set(), average.is_set(), share.is_set()) {
        ("object", false, false, _) => average.missing("must set either a target value or averageValue"),
        ("external", false, false, _) => {
            average.missing("must set either a target value for metric or a per-pod target")
        }
        ("external", true, true, _) => {
            value.forbidden("may not set both a target value for metric and a per-pod target")
        }
        ("pods", _, false, _) => average.missing("must specify a positive target averageValue"),
        ("resource" | "containerResource", _, false, false) => {
            share.missing("must set either a target raw value or a target utilization")
        }
        ("resource" | "containerResource", _, true, true) => {
            average.forbidden("may not set both a target raw value and a target utilization")
        }
        _ => {}
    }
}

fn scaling_rules(rules: Cursor) {
    let window = rules.at("stabilizationWindowSeconds");
    if window.int() < 0 {
        window.invalid("must be greater than or equal to zero");
    }
    window.at_most(WINDOW_SECONDS, "");
    rules.at("selectPolicy").optional_one_of(&["Disabled", "Max", "Min"]);
    for policy in rules.at("policies").items() {
        policy.at("type").one_of(&["Percent", "Pods"]);
        policy.at("value").positive();
        policy.at("periodSeconds").positive();
        policy.at("periodSeconds").at_most(PERIOD_SECONDS, "");
    }
    rules.at("tolerance").not_negative();
}
