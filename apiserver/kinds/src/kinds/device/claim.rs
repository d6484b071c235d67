//! ResourceClaims and their templates: requests for devices, which never change.

use balsa_machinery::names;
use serde_json::{Value, json};

use super::{TAINT_EFFECTS, claim_status, class, naming};
use crate::check::all_immutable;
use crate::kinds::cursor::{Cursor, judge};
use crate::kinds::default_rules::Constant::*;
use crate::kinds::default_rules::{Rule, fill_zeros};
use crate::kinds::{Hooks, lifecycle};
use crate::walk::{child, each_mut, items, remove};

pub(super) const REQUESTS: usize = 32;
const ALTERNATIVES: usize = 8;
const CONSTRAINTS: usize = 32;
const TOLERATION: Rule = Rule("tolerations[]", "operator", Text("Equal"));

pub(in crate::kinds) const HOOKS: Hooks = Hooks {
    default,
    prepare_status: claim_status::prepare,
    validate: |claim| judge(claim, validate),
    validate_update: |new, old| {
        // The stored spec may be older than the defaults.
        let mut old = json!({"spec": old["spec"]});
        default(&mut old);
        all_immutable(new, &old, &["/spec"])
    },
    validate_status: |new, old| judge(new, |new| claim_status::validate(new, old)),
    ..Hooks::NONE
};
pub(in crate::kinds) const TEMPLATE: Hooks = Hooks {
    default: |template| {
        let claim = child(template, "spec");
        child(claim, "metadata");
        default(claim);
    },
    validate: |template| {
        judge(template, |template| {
            lifecycle::template_metadata(template.at("spec.metadata"));
            validate(template.at("spec"));
        })
    },
    validate_update: |new, old| all_immutable(new, old, &["/spec"]),
    ..Hooks::NONE
};

pub(super) fn default(claim: &mut Value) {
    // An empty spec has one form, so that a typed client that writes it back changes nothing.
    let devices = child(child(claim, "spec"), "devices");
    if items(devices, "/requests").is_empty() {
        remove(devices, "requests");
    }
    for requests in ["spec.devices.requests[].exactly", "spec.devices.requests[].firstAvailable[]"] {
        each_mut(claim, requests, &mut |request| {
            fill_zeros(request, &[Rule("", "allocationMode", Text("ExactCount")), TOLERATION]);
            if request["allocationMode"] == "ExactCount" {
                fill_zeros(request, &[Rule("", "count", Number(1))]);
            }
        });
    }
    each_mut(claim, "status.allocation.devices.results[]", &mut |result| fill_zeros(result, &[TOLERATION]));
}

fn validate(claim: Cursor) {
    let devices = claim.at("spec.devices");
    let requests = devices.at("requests");
    requests.set(REQUESTS, "name", request);
    devices.at("constraints").list(CONSTRAINTS, |item| constraint(item, requests));
    devices.at("config").list(class::CONFIGS, |config| configuration(config, requests));
}

fn request(request: Cursor) {
    request.at("name").name(names::dns_label);
    let detail = "exactly one of `exactly` or `firstAvailable` is required";
    match (request.get("exactly"), request.get("firstAvailable")) {
        (None, None) => request.missing(detail),
        (Some(_), Some(_)) => {
            request.invalid_as(Value::Null, format!("{detail}, but multiple fields are set"))
        }
        (Some(exactly), None) => wanted_devices(exactly),
        (None, Some(alternatives)) => alternatives.set(ALTERNATIVES, "name", |alternative| {
            alternative.at("name").name(names::dns_label);
            wanted_devices(alternative);
        }),
    }
}

fn wanted_devices(request: Cursor) {
    request.at("deviceClassName").required_name(names::dns_subdomain);
    class::selectors(request.at("selectors"));
    let (mode, count) = (request.at("allocationMode"), request.at("count"));
    match mode.text() {
        "ExactCount" => count.positive(),
        "All" if count.int() != 0 => count.invalid("must not be specified when allocationMode is 'All'"),
        _ => mode.one_of(&["All", "ExactCount"]),
    }
    request.at("tolerations").items().for_each(toleration);
}

fn toleration(toleration: Cursor) {
    toleration.at("key").optional_name(names::qualified);
    let (operator, value) = (toleration.at("operator"), toleration.at("value"));
    match operator.text() {
        "Equal" => value.name(names::label_value),
        "Exists" if !value.is_empty() => value.invalid("must be empty for operator `Exists`"),
        _ => operator.one_of(&["Equal", "Exists"]),
    }
    toleration.at("effect").optional_one_of(TAINT_EFFECTS);
}

fn constraint(constraint: Cursor, requests: Cursor) {
    constraint.at("requests").set(REQUESTS, "", |name| request_reference(name, requests));
    let attributes = ["matchAttribute", "distinctAttribute"].map(|name| constraint.get(name));
    if attributes.iter().all(Option::is_none) {
        let detail = r#"exactly one of "matchAttribute" or "distinctAttribute" is required, but multiple fields are set"#;
        return constraint.missing(detail);
    }
    for attribute in attributes.into_iter().flatten() {
        naming::attribute(attribute, attribute.text());
        match attribute.text().split_once('/') {
            None => {
                attribute.invalid("a fully qualified name must be a domain and a name separated by a slash")
            }
            // Unlike the name of a driver, this domain must be in lower case.
            Some((domain, _)) if domain.contains(char::is_uppercase) => {
                attribute.name_as(domain, names::dns_subdomain)
            }
            Some(_) => {}
        }
    }
}

pub(super) fn configuration(config: Cursor, requests: Cursor) {
    config.at("requests").set(REQUESTS, "", |name| request_reference(name, requests));
    class::configuration(config);
}

/// The reference is `request` or `request/alternative`.
pub(super) fn request_reference(reference: Cursor, requests: Cursor) {
    let name = reference.text();
    if name.matches('/').count() < 2 {
        name.split('/').for_each(|part| reference.name_as(part, names::dns_label));
    }
    let is_meant = |request: Cursor| match name.split_once('/') {
        None => request.text_of("name") == name,
        Some((first, second)) => {
            request.text_of("name") == first
                && request
                    .at("firstAvailable")
                    .items()
                    .take(ALTERNATIVES)
                    .any(|item| item.text_of("name") == second)
        }
    };
    if !requests.items().take(REQUESTS).any(is_meant) {
        let detail = "must be the name of a request in the claim or the name of a request and a subrequest \
                      separated by '/'";
        reference.invalid_as(name, detail);
    }
}
