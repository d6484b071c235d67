//! `metav1.LabelSelector` against a set of labels.
//!
//! An empty selector matches everything; a missing one nothing. Source: Kubernetes API conventions, label selectors.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;

pub type Labels = BTreeMap<String, String>;

pub fn matches(selector: &LabelSelector, labels: Option<&Labels>) -> bool {
    includes(selector.match_labels.as_ref(), labels)
        && selector.match_expressions.iter().flatten().all(|rule| {
            satisfies(&rule.operator, rule.values.as_deref().unwrap_or_default(), get(labels, &rule.key))
        })
}

/// Whether `labels` has every pair of `wanted`.
pub fn includes(wanted: Option<&Labels>, labels: Option<&Labels>) -> bool {
    wanted
        .into_iter()
        .flatten()
        .all(|(name, value)| labels.and_then(|labels| labels.get(name)).is_some_and(|have| have == value))
}

pub fn is_empty(selector: &LabelSelector) -> bool {
    selector.match_labels.as_ref().is_none_or(BTreeMap::is_empty)
        && selector.match_expressions.as_ref().is_none_or(Vec::is_empty)
}

pub fn get<'a>(labels: Option<&'a Labels>, key: &str) -> Option<&'a str> {
    labels?.get(key).map(String::as_str)
}

/// Evaluates one expression of a selector against the value of its label.
pub fn satisfies(operator: &str, values: &[String], have: Option<&str>) -> bool {
    let listed = || have.is_some_and(|have| values.iter().any(|value| value == have));
    match operator {
        "In" => listed(),
        "NotIn" => !listed(),
        "Exists" => have.is_some(),
        "DoesNotExist" => have.is_none(),
        // Validation admits no other operator.
        _ => false,
    }
}
