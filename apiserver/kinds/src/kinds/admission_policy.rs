//! Policies for admission and their bindings.

use std::collections::BTreeSet;

use balsa_machinery::names::{c_identifier, dns_label_1035, dns_subdomain, path_segment, qualified};
use balsa_schema::error::FieldError;
use serde_json::{Value, json};

use super::admission_rules::match_resources;
use super::cursor::{Cursor, judge, judge_change};
use super::default_rules::Constant::*;
use super::default_rules::{Rule, fill};
use super::{Hooks, conditions, lifecycle, selector};
use crate::check::{self, Check, Errors};
use crate::custom::columns::JsonPath;
use crate::policy::policy_complaints;
use crate::walk::{items, text};

pub(super) const POLICY: Hooks = Hooks {
    default: default_policy,
    prepare_status: lifecycle::keep_metadata,
    validate: validate_policy,
    validate_status: |new, old| judge_change(new, old, |new, _| status(new.at("status"))),
    ..Hooks::NONE
};
pub(super) const BINDING: Hooks =
    Hooks { default: default_binding, validate: validate_binding, ..Hooks::NONE };
pub(super) const MUTATING_POLICY: Hooks =
    Hooks { default: default_policy, validate: validate_mutating_policy, ..Hooks::NONE };
pub(super) const MUTATING_BINDING: Hooks =
    Hooks { default: default_binding, validate: validate_mutating_binding, ..Hooks::NONE };

/// Upstream's bound.
const AUDIT_ANNOTATIONS: usize = 20;
const CEL_RESERVED: &str = "true false null in as break const continue else for function if import let loop package namespace \
     return var void while";
const NOTHING_TO_DO: &str = "validations or auditAnnotations must contain at least one item";

/// Patches are for what a request brings.
const PATCHED_OPERATIONS: &[&str] = &["*", "CONNECT", "CREATE", "UPDATE"];

fn default_policy(policy: &mut Value) {
    fill(
        policy,
        &[
            Rule("spec", "failurePolicy", Text("Fail")),
            Rule("spec.matchConstraints", "matchPolicy", Text("Equivalent")),
            Rule("spec.matchConstraints", "namespaceSelector", Object),
            Rule("spec.matchConstraints", "objectSelector", Object),
            Rule("spec.matchConstraints.resourceRules[]", "scope", Text("*")),
            Rule("spec.matchConstraints.excludeResourceRules[]", "scope", Text("*")),
        ],
    );
}

fn default_binding(binding: &mut Value) {
    fill(
        binding,
        &[
            Rule("spec.matchResources", "matchPolicy", Text("Equivalent")),
            Rule("spec.matchResources", "namespaceSelector", Object),
            Rule("spec.matchResources", "objectSelector", Object),
            Rule("spec.matchResources.resourceRules[]", "scope", Text("*")),
            Rule("spec.matchResources.excludeResourceRules[]", "scope", Text("*")),
        ],
    );
}

fn validate_policy(policy: &Value) -> Errors {
    let mut errors = Vec::new();
    constraints(policy, &mut errors);
    let reasons = &["Forbidden", "Invalid", "RequestEntityTooLarge"];
    check::run(policy, &[Check::OneOf("spec.validations[]", "reason", reasons)], &mut errors);
    if items(policy, "/spec/validations").is_empty() && items(policy, "/spec/auditAnnotations").is_empty() {
        errors.push(FieldError::required("spec.validations", NOTHING_TO_DO));
        errors.push(FieldError::required("spec.auditAnnotations", NOTHING_TO_DO));
    }
    for (at, validation) in items(policy, "/spec/validations").iter().enumerate() {
        let message = text(validation, "/message");
        let path = format!("spec.validations[{at}].message");
        if !message.is_empty() && message.trim().is_empty() {
            errors.push(FieldError::invalid(path, message, "must be non-empty if specified"));
        } else if message.trim().contains(['\n', '\r']) {
            errors.push(FieldError::invalid(path, message, "must not contain line breaks"));
        }
    }
    errors.extend(policy_complaints(policy));
    errors
}

fn validate_mutating_policy(policy: &Value) -> Errors {
    let mut errors = Vec::new();
    constraints(policy, &mut errors);
    patched_operations(policy, "matchConstraints", &mut errors);
    if items(policy, "/spec/mutations").is_empty() {
        errors.push(FieldError::required("spec.mutations", "mutations must contain at least one item"));
    }
    for (at, mutation) in items(policy, "/spec/mutations").iter().enumerate() {
        patch_type(mutation, &format!("spec.mutations[{at}]"), &mut errors);
    }
    check::run(
        policy,
        &[
            Check::Required("spec", "reinvocationPolicy"),
            Check::OneOf("spec", "reinvocationPolicy", &["IfNeeded", "Never"]),
        ],
        &mut errors,
    );
    errors.extend(policy_complaints(policy));
    errors
}

fn constraints(policy: &Value, errors: &mut Errors) {
    check::run(
        policy,
        &[
            Check::OneOf("spec", "failurePolicy", &["Fail", "Ignore"]),
            Check::Required("spec", "matchConstraints"),
            Check::Required("spec.matchConstraints", "resourceRules"),
        ],
        errors,
    );
    errors.extend(judge(policy, |policy| {
        policy.at("spec.paramKind").if_set(parameter_kind);
        policy.at("spec.variables").items().for_each(|variable| variable_name(variable.at("name")));
        audit_annotations(policy.at("spec.auditAnnotations"), policy.at("metadata.name").text());
    }));
    match_resources(&policy["spec"]["matchConstraints"], "spec.matchConstraints", errors);
}

fn variable_name(name: Cursor) {
    if name.text().trim().is_empty() {
        name.missing("name is not specified");
    } else if !c_identifier(name.text()).is_empty() || CEL_RESERVED.split(' ').any(|word| word == name.text())
    {
        name.invalid("must be a valid CEL identifier");
    }
}

/// The key of an audit annotation has the name of the policy as its prefix.
fn audit_annotations(annotations: Cursor, policy: &str) {
    if annotations.len() > AUDIT_ANNOTATIONS {
        annotations.invalid(format!("must not have more than {AUDIT_ANNOTATIONS} auditAnnotations"));
    }
    for annotation in annotations.items() {
        annotation.at("key").name_as(&format!("{policy}/{}", annotation.text_of("key")), qualified);
    }
    annotations.unique("key");
}

fn parameter_kind(parameters: Cursor) {
    let (api_version, kind) = (parameters.at("apiVersion"), parameters.at("kind"));
    match api_version.text().split_once('/').unwrap_or(("", api_version.text())) {
        _ if api_version.is_empty() => api_version.missing(""),
        (_, version) if version.contains('/') => {
            api_version.invalid(format!("unexpected GroupVersion string: {}", api_version.text()))
        }
        (_, "") => api_version.invalid("version must be specified"),
        (group, version) => {
            api_version.holding(&group.into()).optional_name(dns_subdomain);
            api_version.name_as(version, dns_label_1035);
        }
    }
    let complaints = dns_label_1035(&kind.text().to_lowercase());
    if kind.required() && !complaints.is_empty() {
        kind.invalid(format!("may have mixed case, but should otherwise match: {}", complaints.join(",")));
    }
}

fn status(status: Cursor) {
    for warning in status.at("typeChecking.expressionWarnings").items() {
        warning.at("warning").required();
        let field = warning.text_of("fieldRef").trim();
        if field.is_empty() {
            warning.at("fieldRef").missing("");
        } else if let Err(why) = JsonPath::parse_reference(field) {
            warning.at("fieldRef").invalid_as(field, format!("invalid JSONPath: {why}"));
        }
    }
    conditions::validate(status.at("conditions"));
}

fn patched_operations(object: &Value, field: &str, errors: &mut Errors) {
    for rule in items(object, &format!("/spec/{field}/resourceRules")) {
        for operation in items(rule, "/operations").iter().filter_map(Value::as_str) {
            if !PATCHED_OPERATIONS.contains(&operation) {
                let path = format!("spec.{field}.resourceRules.operations");
                errors.push(FieldError::not_supported(path, operation, PATCHED_OPERATIONS));
            }
        }
    }
}

/// The member that goes with the type is there, and the other one is not.
fn patch_type(mutation: &Value, path: &str, errors: &mut Errors) {
    const TYPES: &[&str] = &["ApplyConfiguration", "JSONPatch"];
    const MEMBERS: [&str; 2] = ["applyConfiguration", "jsonPatch"];
    if !check::required(mutation, path, "patchType", errors) {
        return;
    }
    let named = text(mutation, "/patchType");
    let Some(at) = TYPES.iter().position(|known| *known == named) else {
        return errors.push(FieldError::not_supported(format!("{path}.patchType"), named, TYPES));
    };
    let (own, other) = (MEMBERS[at], MEMBERS[1 - at]);
    if !mutation[own].is_object() {
        let detail = format!("must be specified when patchType is {named}");
        errors.push(FieldError::required(format!("{path}.{own}"), detail));
    }
    if mutation[other].is_object() {
        let detail = format!("must not be specified when patchType is {named}");
        errors.push(FieldError::invalid(format!("{path}.{other}"), format!("{{{other}}}"), detail));
    }
}

fn validate_binding(binding: &Value) -> Errors {
    let mut errors = any_binding(binding);
    actions(&binding["spec"]["validationActions"], &mut errors);
    errors
}

fn validate_mutating_binding(binding: &Value) -> Errors {
    let mut errors = any_binding(binding);
    patched_operations(binding, "matchResources", &mut errors);
    errors
}

fn any_binding(binding: &Value) -> Errors {
    let mut errors = Vec::new();
    check::run(
        binding,
        &[Check::Required("spec", "policyName"), Check::Named("spec", "policyName", dns_subdomain)],
        &mut errors,
    );
    parameters(&binding["spec"]["paramRef"], &mut errors);
    match_resources(&binding["spec"]["matchResources"], "spec.matchResources", &mut errors);
    errors
}

fn parameters(reference: &Value, errors: &mut Errors) {
    const PATH: &str = "spec.paramRef";
    const ONE_OF_TWO: &str = "name and selector are mutually exclusive";
    if !reference.is_object() {
        return;
    }
    check::named(reference, PATH, "name", path_segment, errors);
    selector::validate(&reference["selector"], "spec.paramRef.selector", errors);
    match (text(reference, "/name").is_empty(), reference["selector"].is_null()) {
        (true, true) => errors.push(FieldError::required(PATH, "one of name or selector must be specified")),
        (false, false) => {
            errors.push(FieldError::forbidden(format!("{PATH}.name"), ONE_OF_TWO));
            errors.push(FieldError::forbidden(format!("{PATH}.selector"), ONE_OF_TWO));
        }
        _ => {}
    }
    if check::required(reference, PATH, "parameterNotFoundAction", errors) {
        check::one_of(reference, PATH, "parameterNotFoundAction", &["Deny", "Allow"], errors);
    }
}

fn actions(actions: &Value, errors: &mut Errors) {
    const PATH: &str = "spec.validationActions";
    const TWICE: &str = "must not contain both Deny and Warn (repeating the same validation failure information in the \
                         API response and headers serves no purpose)";
    let named: Vec<&str> = actions.as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    let mut seen = BTreeSet::new();
    for (at, action) in named.iter().enumerate() {
        let path = format!("{PATH}[{at}]");
        if !["Audit", "Deny", "Warn"].contains(action) {
            errors.push(FieldError::not_supported(path.as_str(), *action, &["Audit", "Deny", "Warn"]));
        }
        if !seen.insert(action) {
            errors.push(FieldError::duplicate(path, *action));
        }
    }
    if named.contains(&"Deny") && named.contains(&"Warn") {
        errors.push(FieldError::invalid(PATH, json!(named), TWICE));
    }
    if named.is_empty() {
        errors.push(FieldError::required(PATH, "at least one validation action is required"));
    }
}
