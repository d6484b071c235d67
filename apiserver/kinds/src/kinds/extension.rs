//! Extensions of the API: definitions of custom resources, and API services.
//!
//! Definitions are served by the server's `definitions`, API services by `aggregation`; these also write their status. Only that
//! of what this server answers itself (`Local`) is known from the start.
//! Source: k8s.io/apiextensions-apiserver and k8s.io/kube-aggregator, `validation` (texts).

use balsa_machinery::names;
use balsa_schema::error::FieldError;
use serde_json::{Value, json};

use super::cursor::judge_change;
use super::default_rules::Constant::Number;
use super::default_rules::{Rule, fill};
use super::{Hooks, lifecycle};
use crate::check::{self, Errors, required};
use crate::custom::definition;
use crate::priority;
use crate::walk::{child, flag, int, items, join, set, text};

pub(super) const DEFINITION: Hooks = Hooks {
    default: definition::default,
    prepare_create: |definition| {
        set(child(definition, "status"), "acceptedNames", json!({"kind": "", "plural": ""}));
        definition::note_stored_version(definition);
    },
    prepare_update: |new, _| definition::note_stored_version(new),
    validate: definition::validate,
    validate_update: definition::validate_update,
    validate_status: definition::validate_status,
    warnings: |definition| definition::warnings(definition, None),
    ..Hooks::NONE
};
pub(super) const API_SERVICE: Hooks = Hooks {
    default: |service| fill(service, &[Rule("spec.service", "port", Number(443))]),
    prepare_create: |service| set_service_status(service),
    prepare_update: |new, _| set_service_status(new),
    prepare_status: lifecycle::keep_metadata,
    validate: validate_service,
    validate_status: |new, old| {
        judge_change(new, old, |new, _| {
            new.at("status.conditions")
                .items()
                .for_each(|condition| condition.at("status").one_of(&["True", "False", "Unknown"]));
        })
    },
    name: names::path_segment,
    ..Hooks::NONE
};

fn set_service_status(service: &mut Value) {
    if service.pointer("/spec/service").is_none_or(Value::is_null) {
        let why = ("Local", "Local APIServices are always available");
        let conditions = with_condition(service, "Available", true, why);
        set(child(service, "status"), "conditions", conditions);
    }
}

/// The object's conditions with this one as it is now. What is true from the start dates from the creation.
fn with_condition(object: &Value, kind: &str, holds: bool, (reason, message): (&str, &str)) -> Vec<Value> {
    let mut conditions = items(object, "/status/conditions").to_vec();
    let status = if holds { "True" } else { "False" };
    let is_there = |c: &Value| text(c, "/type") == kind && text(c, "/status") == status;
    if conditions.iter().any(is_there) {
        return conditions;
    }
    let is_first = !conditions.iter().any(|condition| text(condition, "/type") == kind);
    conditions.retain(|condition| text(condition, "/type") != kind);
    let mut condition = json!({"type": kind, "status": status, "reason": reason, "message": message});
    if is_first && let Some(created) = object.pointer("/metadata/creationTimestamp") {
        set(&mut condition, "lastTransitionTime", created.clone());
    }
    conditions.push(condition);
    conditions
}

fn validate_service(service: &Value) -> Errors {
    let mut errors = Vec::new();
    let spec = &service["spec"];
    let (group, version) = (text(spec, "/group"), text(spec, "/version"));
    let detail = format!("must be `spec.version+\".\"+spec.group`: \"{version}.{group}\"");
    definition::require_name(service, &format!("{version}.{group}"), &detail, &mut errors);
    if group.is_empty() && version != "v1" {
        let detail = "only v1 may have an empty group and it better be legacy kube";
        errors.push(FieldError::required("spec.group", detail));
    }
    check::value_named(
        group,
        "spec.group",
        |group| match group {
            "" => Vec::new(),
            group => names::dns_subdomain(group),
        },
        &mut errors,
    );
    check::value_named(version, "spec.version", names::dns_label_1035, &mut errors);
    for (field, most) in [("groupPriorityMinimum", 20_000), ("versionPriority", 1_000)] {
        let priority = int(spec, &format!("/{field}")).unwrap_or(0);
        if !(1..=most).contains(&priority) {
            let detail = format!("must be positive and less than {most}");
            errors.push(FieldError::invalid(join("spec", field), priority, detail));
        }
    }
    backend(spec, &mut errors);
    errors
}

fn backend(spec: &Value, errors: &mut Errors) {
    let bundle = text(spec, "/caBundle");
    let insecure = flag(spec, "/insecureSkipTLSVerify");
    let Some(service) = spec.get("service").filter(|service| service.is_object()) else {
        if !bundle.is_empty() {
            let shown = format!("{} bytes", bundle.len());
            let detail = "local APIServices may not have a caBundle";
            errors.push(FieldError::invalid("spec.caBundle", shown, detail));
        }
        if insecure {
            let detail = "local APIServices may not have insecureSkipTLSVerify";
            errors.push(FieldError::invalid("spec.insecureSkipTLSVerify", true, detail));
        }
        return;
    };
    if priority::is_builtin(text(spec, "/group"), text(spec, "/version")) {
        let detail = "this server answers the version itself";
        errors.push(FieldError::forbidden("spec.service", detail));
    }
    for field in ["namespace", "name"] {
        required(service, "spec.service", field, errors);
    }
    check::port(service, "spec.service", "port", errors);
    if insecure && !bundle.is_empty() {
        let detail = "may not be true if caBundle is present";
        errors.push(FieldError::invalid("spec.insecureSkipTLSVerify", true, detail));
    }
}
