//! Converts HorizontalPodAutoscalers between autoscaling/v1 and v2, which is the stored form.
//!
//! v1 has fields only for the use of CPU. The rest travels in annotations, as JSON in forms that only v1 has.

use balsa_schema::{FieldValidation, decode};
use serde_json::{Value, json};

use super::convert::rename;
use super::{autoscaler, lookup};
use crate::walk::{child, each_mut, entries, items, remove, set, set_absent};

const METRICS: &str = "autoscaling.alpha.kubernetes.io/metrics";
const CURRENT_METRICS: &str = "autoscaling.alpha.kubernetes.io/current-metrics";
const BEHAVIOR: &str = "autoscaling.alpha.kubernetes.io/behavior";
const CONDITIONS: &str = "autoscaling.alpha.kubernetes.io/conditions";
const SOURCES: [&str; 5] = ["object", "pods", "resource", "containerResource", "external"];
/// The order in which upstream writes the members of these annotations. Clients compare them as texts.
const MEMBER_ORDER: &str = "type status lastTransitionTime reason message kind name apiVersion target metricName \
    metricSelector targetValue currentValue targetAverageUtilization currentAverageUtilization targetAverageValue \
    currentAverageValue selector averageValue container matchLabels matchExpressions key operator values ScaleUp \
    ScaleDown StabilizationWindowSeconds SelectPolicy Policies Type Value PeriodSeconds Tolerance";

/// In v2 the annotations mean nothing.
pub(super) fn drop_annotations(scaler: &mut Value) {
    for key in [METRICS, CURRENT_METRICS, BEHAVIOR, CONDITIONS] {
        take_annotation(scaler, key);
    }
}

pub(super) fn to_v2(scaler: &mut Value) {
    set(scaler, "apiVersion", "autoscaling/v2");
    let others = take_annotation(scaler, METRICS).and_then(|list| metrics_to_v2(list, "target"));
    let mut metrics = items(&checked("spec", "metrics", others).unwrap_or_default(), "").to_vec();
    let share = remove(child(scaler, "spec"), "targetCPUUtilizationPercentage");
    metrics.extend(
        share.map(|share| cpu_metric("target", json!({"type": "Utilization", "averageUtilization": share}))),
    );
    set(child(scaler, "spec"), "metrics", metrics);
    let behavior =
        take_annotation(scaler, BEHAVIOR).map(|behavior| with_initials(&behavior, char::to_ascii_lowercase));
    if let Some(behavior) = checked("spec", "behavior", behavior).filter(|behavior| *behavior != json!({})) {
        set(child(scaler, "spec"), "behavior", behavior);
    }
    status_to_v2(scaler);
    autoscaler::default(scaler);
}

fn status_to_v2(scaler: &mut Value) {
    let listed = take_annotation(scaler, CURRENT_METRICS).and_then(|list| metrics_to_v2(list, "current"));
    let conditions = checked("status", "conditions", take_annotation(scaler, CONDITIONS));
    if scaler.get("status").is_none() && listed.is_none() && conditions.is_none() {
        return;
    }
    let status = child(scaler, "status");
    let share = remove(status, "currentCPUUtilizationPercentage");
    let of_cpu = share.map(|share| json!([cpu_metric("current", json!({"averageUtilization": share}))]));
    if let Some(metrics) = checked("status", "currentMetrics", listed).or(of_cpu) {
        set(status, "currentMetrics", metrics);
    }
    if let Some(conditions) = conditions {
        set(status, "conditions", conditions);
    }
    if status["currentReplicas"] == 0 {
        remove(status, "currentReplicas");
    }
}

pub(super) fn from_v2(scaler: &mut Value) {
    set(scaler, "apiVersion", "autoscaling/v1");
    let spec = child(scaler, "spec");
    let (metrics, behavior) = (remove(spec, "metrics").unwrap_or_default(), remove(spec, "behavior"));
    if let Some(share) = items(&metrics, "").iter().find_map(|metric| cpu_share(metric, "target")) {
        set(spec, "targetCPUUtilizationPercentage", share.clone());
    }
    let others = items(&metrics, "").iter().filter(|metric| cpu_share(metric, "target").is_none());
    annotate(scaler, METRICS, others.map(|metric| metric_from_v2(metric, "target")).collect());
    if let Some(mut behavior) = behavior {
        for side in ["scaleUp", "scaleDown"] {
            let members = ["stabilizationWindowSeconds", "selectPolicy", "policies", "tolerance"];
            each_mut(&mut behavior, side, &mut |rules| {
                members.iter().for_each(|member| set_absent(rules, member, Value::Null))
            });
        }
        annotate(scaler, BEHAVIOR, with_initials(&behavior, char::to_ascii_uppercase));
    }
    status_from_v2(scaler);
}

fn status_from_v2(scaler: &mut Value) {
    let Some(status) = scaler.get_mut("status") else { return };
    let [metrics, mut conditions] =
        ["currentMetrics", "conditions"].map(|list| remove(status, list).unwrap_or_default());
    // v1 requires the count, and v2 leaves out a zero.
    set_absent(status, "currentReplicas", 0);
    if let Some(share) = items(&metrics, "").iter().rev().find_map(|metric| cpu_share(metric, "current")) {
        set(status, "currentCPUUtilizationPercentage", share.clone());
    }
    annotate(
        scaler,
        CURRENT_METRICS,
        items(&metrics, "").iter().map(|metric| metric_from_v2(metric, "current")).collect(),
    );
    for condition in conditions.as_array_mut().into_iter().flatten() {
        set_absent(condition, "lastTransitionTime", Value::Null);
    }
    annotate(scaler, CONDITIONS, conditions);
}

/// `side` is `target` in the spec and `current` in the status, here and below.
fn cpu_metric(side: &str, amounts: Value) -> Value {
    json!({"type": "Resource", "resource": {"name": "cpu", side: amounts}})
}

fn cpu_share<'a>(metric: &'a Value, side: &str) -> Option<&'a Value> {
    let is_cpu = metric["type"] == "Resource" && metric["resource"]["name"] == "cpu";
    metric["resource"][side].get("averageUtilization").filter(|_| is_cpu)
}

/// Returns the amounts of a source: the name in v2, the name in v1, and whether v1 writes a zero for an absent one.
fn amounts_of(source: &str, side: &str) -> Vec<(&'static str, String, bool)> {
    let (value, average) = (format!("{side}Value"), format!("{side}AverageValue"));
    let is_status = side == "current";
    match source {
        "object" => vec![("value", value, true), ("averageValue", "averageValue".to_owned(), false)],
        "pods" => vec![("averageValue", average, true)],
        "external" => vec![("value", value, is_status), ("averageValue", average, false)],
        _ => vec![
            ("averageValue", average, is_status),
            ("averageUtilization", format!("{side}AverageUtilization"), false),
        ],
    }
}

fn selector_name(source: &str) -> &'static str {
    if source == "external" { "metricSelector" } else { "selector" }
}

fn metric_from_v2(metric: &Value, side: &str) -> Value {
    let mut metric = metric.clone();
    for name in SOURCES {
        let Some(source) = metric.get_mut(name) else { continue };
        let amounts = remove(source, side).unwrap_or_default();
        for (in_v2, in_v1, is_required) in amounts_of(name, side) {
            if let Some(amount) = amounts.get(in_v2).cloned().or(is_required.then(|| json!("0"))) {
                set(source, &in_v1, amount);
            }
        }
        rename(source, "describedObject", "target");
        if let Some(identity) = remove(source, "metric") {
            set(source, "metricName", identity["name"].clone());
            identity
                .get("selector")
                .into_iter()
                .for_each(|labels| set(source, selector_name(name), labels.clone()));
        }
    }
    metric
}

fn metrics_to_v2(mut list: Value, side: &str) -> Option<Value> {
    for metric in list.as_array_mut()? {
        for name in SOURCES {
            // Earlier releases wrote the form of v2 here, and clients may have kept it.
            each_mut(metric, name, &mut |source| {
                if source[side]["type"].is_null() {
                    source_to_v2(source, name, side);
                }
            });
        }
    }
    Some(list)
}

fn source_to_v2(source: &mut Value, name: &str, side: &str) {
    rename(source, "target", "describedObject");
    if let Some(metric) = remove(source, "metricName") {
        let labels = remove(source, selector_name(name));
        set(source, "metric", json!({"name": metric, "selector": labels}));
    }
    let mut amounts = json!({});
    let fields = amounts_of(name, side);
    let has_several = fields.iter().filter(|(_, in_v1, _)| source.get(in_v1).is_some()).count() > 1;
    for (in_v2, in_v1, is_required) in fields {
        let is_filler = |amount: &Value| is_required && has_several && amount == "0";
        remove(source, &in_v1)
            .filter(|amount| !is_filler(amount))
            .into_iter()
            .for_each(|amount| set(&mut amounts, in_v2, amount));
    }
    if side == "target" {
        let has = |member: &str| amounts.get(member).is_some();
        let kind = match name {
            "object" if !has("averageValue") => "Value",
            "external" if has("value") => "Value",
            _ if has("averageUtilization") => "Utilization",
            _ => "AverageValue",
        };
        set(&mut amounts, "type", kind);
    }
    set(source, side, amounts);
}

/// Changes the first letter of each member's name: the behavior's annotation has the names of Go's fields.
fn with_initials(value: &Value, change: fn(&char) -> char) -> Value {
    let renamed = |name: &str| -> String {
        name.chars().take(1).map(|first| change(&first)).chain(name.chars().skip(1)).collect()
    };
    match value {
        Value::Object(members) => {
            members.iter().map(|(name, member)| (renamed(name), with_initials(member, change))).collect()
        }
        Value::Array(items) => items.iter().map(|item| with_initials(item, change)).collect(),
        other => other.clone(),
    }
}

/// An annotation is free text, so its content is decoded like a request body. It is ignored if that fails.
fn checked(part: &str, member: &str, content: Option<Value>) -> Option<Value> {
    let content = content?;
    let kind = lookup("autoscaling", "v2", "horizontalpodautoscalers")?;
    let mut decoded =
        decode::patched(&**kind, json!({part: {member: content}}), FieldValidation::Ignore).ok()?;
    remove(child(&mut decoded.object, part), member)
}

fn annotate(scaler: &mut Value, key: &str, content: Value) {
    if !content.is_null() && content != json!([]) {
        set(child(child(scaler, "metadata"), "annotations"), key, ordered_text(&content));
    }
}

fn ordered_text(value: &Value) -> String {
    match value {
        Value::Object(_) => {
            let mut members: Vec<_> = entries(value, "").collect();
            members.sort_by_cached_key(|(name, _)| {
                MEMBER_ORDER.split(' ').position(|known| known == *name).unwrap_or(usize::MAX)
            });
            let texts: Vec<_> = members
                .iter()
                .map(|(name, member)| format!("{}:{}", json!(name), ordered_text(member)))
                .collect();
            format!("{{{}}}", texts.join(","))
        }
        Value::Array(items) => format!("[{}]", items.iter().map(ordered_text).collect::<Vec<_>>().join(",")),
        other => other.to_string(),
    }
}

/// Removes an annotation, and returns its content if that is JSON.
fn take_annotation(scaler: &mut Value, key: &str) -> Option<Value> {
    let annotations = scaler.pointer_mut("/metadata/annotations")?.as_object_mut()?;
    let text = annotations.remove(key)?;
    if annotations.is_empty() {
        remove(&mut scaler["metadata"], "annotations");
    }
    serde_json::from_str(text.as_str()?).ok()
}
