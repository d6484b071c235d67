//! What steers a pod to nodes: tolerations, affinity terms, spread constraints and gates.

use std::collections::{BTreeMap, BTreeSet};

use balsa_machinery::names;
use serde_json::{Value, json};

use crate::kinds::cursor::Cursor;
use crate::kinds::{node_selector, selector};
use crate::walk::{each_mut, items, set};

pub(super) const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
pub(super) const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";
pub(super) const SIDES: [&str; 2] = ["podAffinity", "podAntiAffinity"];

/// Turns the `matchLabelKeys` and `mismatchLabelKeys` of a new pod into requirements of its selectors (KEP-3633).
pub(super) fn merge_label_keys(pod: &mut Value) {
    let labels = pod["metadata"]["labels"].clone();
    let mut merge = |term: &mut Value| {
        let mut requirements = items(term, "/labelSelector/matchExpressions").to_vec();
        for (keys, operator) in [("/matchLabelKeys", "In"), ("/mismatchLabelKeys", "NotIn")] {
            for key in items(term, keys).iter().filter_map(Value::as_str) {
                // A longer label is refused later. Copying it here could make a small request large.
                let value = labels[key].as_str().filter(|value| value.len() <= names::LABEL_BYTES);
                requirements
                    .extend(value.map(|value| json!({"key": key, "operator": operator, "values": [value]})));
            }
        }
        if term["labelSelector"].is_object() && !requirements.is_empty() {
            set(&mut term["labelSelector"], "matchExpressions", requirements);
        }
    };
    for side in SIDES {
        each_mut(pod, &format!("spec.affinity.{side}.{REQUIRED}[]"), &mut merge);
        each_mut(pod, &format!("spec.affinity.{side}.{PREFERRED}[].podAffinityTerm"), &mut merge);
    }
    each_mut(pod, "spec.topologySpreadConstraints[]", &mut merge);
}

pub(super) fn validate(spec: Cursor) {
    spec.at("tolerations").items().for_each(toleration);
    spread(spec.at("topologySpreadConstraints"));
    spec.at("affinity").if_set(affinity);
    spec.at("schedulingGates")
        .set(usize::MAX, "name", |gate| gate.name_as(gate.text_of("name"), names::qualified));
}

pub(in crate::kinds) fn toleration(toleration: Cursor) {
    let [key, operator, value, effect] =
        ["key", "operator", "value", "effect"].map(|field| toleration.at(field));
    key.optional_name(names::qualified);
    if key.is_empty() && operator.text() != "Exists" {
        let detail =
            "operator must be Exists when `key` is empty, which means \"match all values and all keys\"";
        operator.invalid_as(operator.text(), detail);
    }
    if toleration.has("tolerationSeconds") && effect.text() != "NoExecute" {
        effect.invalid_as(effect.text(), "effect must be 'NoExecute' when `tolerationSeconds` is set");
    }
    match operator.text() {
        "" | "Equal" => operator.name_as(value.text(), names::label_value),
        "Exists" if !value.is_empty() => {
            operator.invalid_as(value.text(), "value must be empty when `operator` is 'Exists'")
        }
        _ => operator.one_of(&["Equal", "Exists"]),
    }
    if !effect.is_empty() {
        effect.one_of(&["NoSchedule", "PreferNoSchedule", "NoExecute"]);
    }
}

fn spread(constraints: Cursor) {
    let mut seen = BTreeMap::new();
    for constraint in constraints.items() {
        let (key, action) = (constraint.text_of("topologyKey"), constraint.text_of("whenUnsatisfiable"));
        constraint.at("maxSkew").positive();
        constraint.at("topologyKey").required_because("can not be empty");
        constraint.at("whenUnsatisfiable").one_of(&["DoNotSchedule", "ScheduleAnyway"]);
        if let Some(earlier) = seen.insert((key, action), constraint) {
            earlier.at("{topologyKey, whenUnsatisfiable}").duplicate(format!("{{{key}, {action}}}"));
        }
        if let Some(domains) = constraint.get("minDomains") {
            domains.positive();
            if action != "DoNotSchedule" {
                domains.invalid(format!(
                    "can only use minDomains if whenUnsatisfiable=DoNotSchedule, not {action}"
                ));
            }
        }
        for policy in ["nodeAffinityPolicy", "nodeTaintsPolicy"] {
            constraint.at(policy).optional_one_of(&["Honor", "Ignore"]);
        }
        label_keys(constraint);
        constraint.at("labelSelector").check(selector::validate);
    }
}

fn affinity(affinity: Cursor) {
    let node = affinity.at("nodeAffinity");
    node.at(REQUIRED).if_set(node_selector::validate);
    for preferred in node.at(PREFERRED).items() {
        weight(preferred.at("weight"));
        node_selector::term(preferred.at("preference"));
    }
    for side in SIDES.map(|side| affinity.at(side)) {
        side.at(REQUIRED).items().for_each(pod_term);
        for preferred in side.at(PREFERRED).items() {
            weight(preferred.at("weight"));
            pod_term(preferred.at("podAffinityTerm"));
        }
    }
}

fn weight(weight: Cursor) {
    if !(1..=100).contains(&weight.int()) {
        weight.invalid_as(weight.int(), "must be in the range 1-100");
    }
}

fn pod_term(term: Cursor) {
    term.at("labelSelector").check(selector::validate);
    term.at("namespaceSelector").check(selector::validate);
    term.at("namespaces")
        .items()
        .for_each(|name| term.at("namespace").name_as(name.text(), names::dns_label));
    label_keys(term);
    term.at("topologyKey").required_because("can not be empty");
    term.at("topologyKey").name(names::qualified);
}

fn label_keys(term: Cursor) {
    let (matching, differing, labels) =
        (term.at("matchLabelKeys"), term.at("mismatchLabelKeys"), term.at("labelSelector"));
    for keys in [matching, differing].into_iter().filter(|keys| !keys.is_empty()) {
        if labels.is_set() {
            keys.items().for_each(|key| key.name(names::qualified));
        } else {
            keys.forbidden("must not be specified when labelSelector is not set");
        }
    }
    // In a pod each key is in the selector once, because it was merged. A second use is the client's own.
    let (fixed, requirements) = (labels.at("matchLabels"), labels.at("matchExpressions"));
    let mut used: BTreeSet<&str> = fixed.entries().map(|(key, _)| key).collect();
    let repeated: BTreeSet<&str> =
        requirements.items().map(|one| one.text_of("key")).filter(|key| !used.insert(key)).collect();
    let differing: BTreeSet<&str> = differing.items().map(|key| key.text()).collect();
    let last_indexes: BTreeMap<&str, usize> = matching.items().map(|key| key.text()).zip(0..).collect();
    for (index, key) in matching.items().enumerate() {
        if repeated.contains(key.text()) && last_indexes[key.text()] == index {
            term.key(&index.to_string())
                .invalid_as(key.text(), "exists in both matchLabelKeys and labelSelector");
        }
        if differing.contains(key.text()) {
            key.invalid("exists in both matchLabelKeys and mismatchLabelKeys");
        }
    }
}
