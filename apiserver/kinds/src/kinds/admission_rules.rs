//! Which requests a webhook or a policy is for: rules on resources, and selectors, with the stock complaints.

use std::collections::BTreeSet;

use balsa_machinery::names::path_segment;
use balsa_schema::error::FieldError;
use serde_json::Value;

use super::selector;
use crate::check::{self, Errors, value_named};
use crate::walk::items;

pub(super) const OPERATIONS: &[&str] = &["*", "CONNECT", "CREATE", "DELETE", "UPDATE"];

/// A `MatchResources` at `path`.
pub(super) fn match_resources(constraints: &Value, path: &str, errors: &mut Errors) {
    check::one_of(constraints, path, "matchPolicy", &["Equivalent", "Exact"], errors);
    selectors(constraints, path, errors);
    for list in ["resourceRules", "excludeResourceRules"] {
        for (at, item) in items(constraints, &format!("/{list}")).iter().enumerate() {
            let path = format!("{path}.{list}[{at}]");
            let mut names = BTreeSet::new();
            for (at, name) in words(item, "resourceNames").into_iter().enumerate() {
                let path = format!("{path}.resourceNames[{at}]");
                value_named(name, &path, path_segment, errors);
                if !names.insert(name) {
                    errors.push(FieldError::duplicate(path, name));
                }
            }
            rule(item, &path, errors);
        }
    }
}

/// `namespaceSelector` and `objectSelector`.
pub(super) fn selectors(place: &Value, path: &str, errors: &mut Errors) {
    for field in ["namespaceSelector", "objectSelector"] {
        selector::validate(&place[field], &format!("{path}.{field}"), errors);
    }
}

/// A `RuleWithOperations` at `path`.
pub(super) fn rule(rule: &Value, path: &str, errors: &mut Errors) {
    named(rule, path, "operations", "operations", errors);
    for (at, operation) in words(rule, "operations").into_iter().enumerate() {
        if !OPERATIONS.contains(&operation) {
            let path = format!("{path}.operations[{at}]");
            errors.push(FieldError::not_supported(path, operation, OPERATIONS));
        }
    }
    named(rule, path, "apiGroups", "API groups", errors);
    named(rule, path, "apiVersions", "API versions", errors);
    for (at, version) in words(rule, "apiVersions").into_iter().enumerate() {
        if version.is_empty() {
            errors.push(FieldError::required(format!("{path}.apiVersions[{at}]"), ""));
        }
    }
    resources(rule, &format!("{path}.resources"), errors);
    check::one_of(rule, path, "scope", &["*", "Cluster", "Namespaced"], errors);
}

pub(super) fn words<'v>(rule: &'v Value, field: &str) -> Vec<&'v str> {
    rule[field].as_array().into_iter().flatten().filter_map(Value::as_str).collect()
}

/// A list that has something in it, and nothing beside `*`.
fn named(rule: &Value, path: &str, field: &str, what: &str, errors: &mut Errors) {
    if check::required(rule, path, field, errors) {
        lone_star(rule, path, field, what, errors);
    }
}

pub(super) fn lone_star(rule: &Value, path: &str, field: &str, what: &str, errors: &mut Errors) {
    let words = words(rule, field);
    if words.len() > 1 && words.contains(&"*") {
        let detail = format!("if '*' is present, must not specify other {what}");
        errors.push(FieldError::invalid(format!("{path}.{field}"), rule[field].clone(), detail));
    }
}

fn resources(rule: &Value, path: &str, errors: &mut Errors) {
    let all = words(rule, "resources");
    if all.is_empty() {
        errors.push(FieldError::required(path, ""));
    }
    // `x/*` and `*/x` so far.
    let (mut with_all_below, mut below_all) = (BTreeSet::new(), BTreeSet::new());
    let mut has_plain = false;
    for (at, word) in all.iter().enumerate() {
        if word.is_empty() {
            errors.push(FieldError::required(format!("{path}[{at}]"), ""));
            continue;
        }
        let Some((resource, below)) = word.split_once('/') else {
            has_plain = *word != "*";
            continue;
        };
        let mut repeats = |wider: String| {
            let detail = format!("if '{wider}' is present, must not specify {word}");
            errors.push(FieldError::invalid(format!("{path}[{at}]"), *word, detail));
        };
        if with_all_below.contains(resource) {
            repeats(format!("{resource}/*"));
        }
        if below_all.contains(below) {
            repeats(format!("*/{below}"));
        }
        if below == "*" {
            with_all_below.insert(resource);
        }
        if resource == "*" {
            below_all.insert(below);
        }
    }
    let mut refuse = |detail: &str| errors.push(FieldError::invalid(path, rule["resources"].clone(), detail));
    if all.len() > 1 && all.contains(&"*/*") {
        refuse("if '*/*' is present, must not specify other resources");
    }
    if all.contains(&"*") && has_plain {
        refuse("if '*' is present, must not specify other resources without subresources");
    }
}
