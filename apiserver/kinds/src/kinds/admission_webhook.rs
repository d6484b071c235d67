//! Configurations of admission webhooks.

use std::collections::BTreeSet;

use balsa_machinery::names::{dns_label_1035, fully_qualified};
use balsa_schema::error::FieldError;
use serde_json::{Value, json};

use super::default_rules::Constant::*;
use super::default_rules::{Rule, fill};
use super::{Hooks, admission_rules};
use crate::check::{self, Errors, required};
use crate::client_config;
use crate::policy::webhook_complaints;
use crate::walk::{int, items, text};

pub(super) const HOOKS: Hooks = Hooks { default, validate, ..Hooks::NONE };

const SIDE_EFFECTS: &[&str] = &["None", "NoneOnDryRun"];
const REVIEWS: &[&str] = &["v1", "v1beta1"];

fn default(configuration: &mut Value) {
    fill(
        configuration,
        &[
            Rule("webhooks[]", "failurePolicy", Text("Fail")),
            Rule("webhooks[]", "matchPolicy", Text("Equivalent")),
            Rule("webhooks[]", "namespaceSelector", Object),
            Rule("webhooks[]", "objectSelector", Object),
            Rule("webhooks[]", "timeoutSeconds", Number(10)),
            Rule("webhooks[].rules[]", "scope", Text("*")),
            Rule("webhooks[].clientConfig.service", "port", Number(443)),
        ],
    );
    if text(configuration, "/kind") == "MutatingWebhookConfiguration" {
        fill(configuration, &[Rule("webhooks[]", "reinvocationPolicy", Text("Never"))]);
    }
}

fn validate(configuration: &Value) -> Errors {
    let mut errors = Vec::new();
    let mut names = BTreeSet::new();
    for (at, hook) in items(configuration, "/webhooks").iter().enumerate() {
        let path = format!("webhooks[{at}]");
        webhook(hook, &path, &mut errors);
        review_versions(hook, &format!("{path}.admissionReviewVersions"), &mut errors);
        let name = text(hook, "/name");
        if !name.is_empty() && !names.insert(name) {
            errors.push(FieldError::duplicate(format!("{path}.name"), name));
        }
    }
    errors
}

fn webhook(hook: &Value, path: &str, errors: &mut Errors) {
    if required(hook, path, "name", errors) {
        check::named(hook, path, "name", fully_qualified, errors);
    }
    for (at, rule) in items(hook, "/rules").iter().enumerate() {
        admission_rules::rule(rule, &format!("{path}.rules[{at}]"), errors);
    }
    check::one_of(hook, path, "failurePolicy", &["Fail", "Ignore"], errors);
    check::one_of(hook, path, "matchPolicy", &["Equivalent", "Exact"], errors);
    if hook["sideEffects"].is_null() {
        let detail = format!("must specify one of {}", SIDE_EFFECTS.join(", "));
        errors.push(FieldError::required(format!("{path}.sideEffects"), detail));
    }
    check::one_of(hook, path, "sideEffects", SIDE_EFFECTS, errors);
    if let Some(seconds) = int(hook, "/timeoutSeconds").filter(|seconds| !(1..=30).contains(seconds)) {
        let detail = "the timeout value must be between 1 and 30 seconds";
        errors.push(FieldError::invalid(format!("{path}.timeoutSeconds"), seconds, detail));
    }
    admission_rules::selectors(hook, path, errors);
    check::one_of(hook, path, "reinvocationPolicy", &["IfNeeded", "Never"], errors);
    client_config::validate(&hook["clientConfig"], &format!("{path}.clientConfig"), errors);
    errors.extend(webhook_complaints(hook, path));
}

fn review_versions(hook: &Value, path: &str, errors: &mut Errors) {
    let versions: Vec<&str> =
        items(hook, "/admissionReviewVersions").iter().filter_map(Value::as_str).collect();
    if versions.is_empty() {
        return errors
            .push(FieldError::required(path, format!("must specify one of {}", REVIEWS.join(", "))));
    }
    let mut seen = BTreeSet::new();
    for (at, version) in versions.iter().enumerate() {
        let path = format!("{path}[{at}]");
        if seen.insert(version) {
            check::value_named(version, &path, dns_label_1035, errors);
        } else {
            errors.push(FieldError::invalid(path, *version, "duplicate version"));
        }
    }
    if !versions.iter().any(|version| REVIEWS.contains(version)) {
        let detail = format!("must include at least one of {}", REVIEWS.join(", "));
        errors.push(FieldError::invalid(path, json!(versions), detail));
    }
}
