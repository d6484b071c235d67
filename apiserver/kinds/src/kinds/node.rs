//! Nodes: their pod ranges and taints, and the resources and addresses that they report.

use std::collections::BTreeSet;

use balsa_machinery::names;
use balsa_schema::error::FieldError;
use serde_json::{Map, Value, json};

use super::bounds::SUBDOMAIN_BYTES;
use super::cursor::{Cursor, judge, judge_change};
use super::{Hooks, address, amounts, resource_names};
use crate::walk::{child, flag, set, set_absent, text};

const AVOID_PODS_ANNOTATION: &str = "scheduler.alpha.kubernetes.io/preferAvoidPods";
const TAINTS_ANNOTATION: &str = "scheduler.alpha.kubernetes.io/taints";

pub(super) const HOOKS: Hooks = Hooks {
    default,
    prepare_create: |node| {
        child(node, "status");
    },
    validate: |node| judge(node, validate),
    validate_update: |new, old| judge(new, |new| update(new.at("spec"), &old["spec"])),
    validate_status: |new, old| {
        judge_change(new, old, |new, _| {
            annotations(new.at("metadata.annotations"));
            status(new.at("status"));
            new.at("status.addresses").set(usize::MAX, "", |_| {});
        })
    },
    fields: |node| vec![("spec.unschedulable", flag(node, "/spec/unschedulable").to_string())],
    ..Hooks::NONE
};

/// What is not reserved can be allocated.
fn default(node: &mut Value) {
    let spec = child(node, "spec");
    let ranges = pod_ranges(spec);
    if let Some(first) = ranges.get(0).cloned() {
        set(spec, "podCIDR", first);
        set(spec, "podCIDRs", ranges);
    }
    amounts::to_thousandths(node, &["status.capacity", "status.allocatable"]);
    let Some(capacity) = node.pointer("/status/capacity").cloned() else { return };
    set_absent(&mut node["status"], "allocatable", capacity);
}

/// `podCIDR` is the first of `podCIDRs`. Where they disagree it wins, since older clients know only that field.
fn pod_ranges(spec: &Value) -> Value {
    match text(spec, "/podCIDR") {
        single if single.is_empty() || spec["podCIDRs"][0] == single => spec["podCIDRs"].clone(),
        single => json!([single]),
    }
}

fn validate(node: Cursor) {
    annotations(node.at("metadata.annotations"));
    // Upstream reports taints and swap below `metadata`.
    taints(node.at("metadata.taints").holding(&node.value["spec"]["taints"]));
    let swap = &node.value["status"]["nodeInfo"]["swap"]["capacity"];
    node.at("metadata.nodeSwapStatus.capacity").holding(swap).if_set(|bytes| bytes.positive());
    status(node.at("status"));
    let ranges = node.at("spec.podCIDRs");
    ranges.items().for_each(|range| range.name(address::cidr));
    let parsed = ranges.items().map(|range| address::parse_range(range.text()).map(|range| range.addr()));
    address::one_per_family(ranges, parsed, "CIDR");
}

fn annotations(annotations: Cursor) {
    taints_annotation(annotations);
    avoid_pods_annotation(annotations);
}

fn avoid_pods_annotation(annotations: Cursor) {
    let json = annotations.text_of(AVOID_PODS_ANNOTATION);
    let parsed = match serde_json::from_str::<Map<String, Value>>(json) {
        Ok(parsed) => Value::Object(parsed),
        Err(_) if json.is_empty() => return,
        Err(error) => {
            return annotations.at("AvoidPods").invalid_as(AVOID_PODS_ANNOTATION, error.to_string());
        }
    };
    for entry in annotations.at(AVOID_PODS_ANNOTATION).holding(&parsed["preferAvoidPods"]).items() {
        let owner = &entry.value["podSignature"]["podController"];
        if owner.is_null() {
            entry.at("PodSignature").missing("");
        } else if owner["controller"] != true {
            entry.at("PodSignature.PodController.Controller").invalid_as(false, "must point to a controller");
        }
    }
}

fn taints_annotation(annotations: Cursor) {
    match annotations.text_of(TAINTS_ANNOTATION) {
        "" => {}
        json => match serde_json::from_str::<Vec<Value>>(json) {
            Ok(list) => taints(annotations.at(TAINTS_ANNOTATION).holding(&Value::Array(list))),
            Err(error) => annotations.invalid_as(TAINTS_ANNOTATION, error.to_string()),
        },
    }
}

fn taints(taints: Cursor) {
    let mut seen = BTreeSet::new();
    for taint in taints.items() {
        taint.at("key").name(names::qualified);
        taint.at("value").name(names::label_value);
        if taint.at("effect").required() {
            taint.at("effect").one_of(&["NoSchedule", "PreferNoSchedule", "NoExecute"]);
        }
        if !seen.insert((taint.text_of("key"), taint.text_of("effect"))) {
            let detail = "taints must be unique by key and effect pair".to_owned();
            taint.report(FieldError { detail, ..FieldError::duplicate(taint.path(), taint.value.clone()) });
        }
    }
}

fn status(status: Cursor) {
    for list in [status.at("capacity"), status.at("allocatable")] {
        for (name, amount) in list.entries() {
            resource_names::amount(name, list.at(name).holding(amount.value));
        }
    }
    let features = status.at("declaredFeatures");
    features.items().for_each(|feature| feature.name(feature_name));
    for (before, feature) in features.items().zip(features.items().skip(1)) {
        if before.text() == feature.text() {
            feature.duplicate(feature.text());
        } else if before.text() > feature.text() {
            feature.invalid("list must be sorted alphabetically");
        }
    }
}

fn feature_name(name: &str) -> Vec<String> {
    let is_segment = |segment: &str| {
        segment.starts_with(|c: char| c.is_ascii_alphabetic())
            && segment.chars().all(|c| c.is_ascii_alphanumeric())
    };
    if name.len() > SUBDOMAIN_BYTES {
        vec![format!("invalid feature name {name:?}: must be no more than {SUBDOMAIN_BYTES} characters")]
    } else if name.starts_with(|c: char| c.is_ascii_uppercase()) && name.split('/').all(is_segment) {
        Vec::new()
    } else {
        vec![format!(
            "invalid feature name {name:?}: must start with an UpperCamelCase segment, with subsequent segments separated by \
             '/' (e.g., MyFeature or MyFeature/mySubFeature), and contain only alphanumeric characters and slashes"
        )]
    }
}

fn update(spec: Cursor, before: &Value) {
    let ranges = pod_ranges(before);
    if ranges.get(0).is_some() && ranges != pod_ranges(spec.value) {
        spec.at("podCIDRs").forbidden("node updates may not change podCIDR except from \"\" to valid");
    }
    if !["", spec.text_of("providerID")].contains(&text(before, "/providerID")) {
        let change = if spec.text_of("providerID").is_empty() { "cleared" } else { "modified" };
        spec.at("providerID").invalid_as(Value::Null, format!("field cannot be {change} once set"));
    }
    if spec.text_of("externalID") != text(before, "/externalID") {
        spec.at("externalID").forbidden("may not be updated");
    }
}
