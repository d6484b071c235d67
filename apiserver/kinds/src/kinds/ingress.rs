//! Ingresses and their classes.

use balsa_machinery::names;
use balsa_schema::error::FieldError;
use serde_json::json;

use super::cursor::{Cursor, judge, judge_change};
use super::default_rules::Constant::*;
use super::default_rules::{Rule, fill};
use super::{Hooks, address};
use crate::check::all_immutable;
use crate::walk::set;

const CLASS_ANNOTATION: &str = "kubernetes.io/ingress.class";

/// Stock's bound for the name of a controller.
const CONTROLLER_BYTES: usize = 250;

pub(super) const CLASS: Hooks = Hooks {
    default: |class| fill(class, &[Rule("spec.parameters", "scope", Text("Cluster"))]),
    validate: |class| judge(class, |class| class_spec(class.at("spec"))),
    validate_update: |new, old| all_immutable(new, old, &["/spec/controller"]),
    ..Hooks::NONE
};
pub(super) const HOOKS: Hooks = Hooks {
    prepare_create: |ingress| set(ingress, "status", json!({"loadBalancer": {}})),
    validate: |ingress| judge(ingress, |ingress| spec(ingress.at("spec"))),
    validate_status: |new, old| {
        judge_change(new, old, |new, _| {
            new.at("status.loadBalancer.ingress").items().for_each(address::load_balancer_ingress)
        })
    },
    ..Hooks::NONE
};

/// A new Ingress names one class. Later the two may differ, so that it can move to another controller.
pub(super) fn class_annotation(ingress: Cursor) {
    let (annotation, class) =
        (&ingress.value["metadata"]["annotations"][CLASS_ANNOTATION], ingress.at("spec.ingressClassName"));
    if !annotation.is_null() && class.is_set() && annotation != class.value {
        let detail = "must match `ingressClassName` when both are specified";
        ingress.report(FieldError::invalid(
            format!("annotations.{CLASS_ANNOTATION}"),
            annotation.clone(),
            detail,
        ));
    }
}

fn spec(spec: Cursor) {
    let rules = spec.at("rules");
    if rules.is_empty() && !spec.has("defaultBackend") {
        spec.holding(rules.value).invalid("either `defaultBackend` or `rules` must be specified");
    }
    spec.at("defaultBackend").if_set(backend);
    rules.items().for_each(rule);
    spec.at("tls").items().for_each(certificate);
    spec.at("ingressClassName").if_set(|class| class.name(names::dns_subdomain));
}

fn rule(rule: Cursor) {
    rule.at("host").optional_name(address::no_ip);
    rule.at("host").optional_name(host);
    let paths = rule.at("http.paths");
    if rule.has("http") {
        paths.required();
    }
    for entry in paths.items() {
        if !entry.has("pathType") {
            entry.at("pathType").missing("pathType must be specified");
            continue;
        }
        url_path(entry);
        backend(entry.at("backend"));
    }
}

fn host(name: &str) -> Vec<String> {
    if name.contains('*') { names::wildcard_subdomain(name) } else { names::dns_subdomain(name) }
}

fn backend(backend: Cursor) {
    let service = match (backend.get("service"), backend.get("resource")) {
        (None, None) => return backend.invalid_as("", "resource or service backend is required"),
        (Some(_), Some(_)) => return backend.invalid_as("", "cannot set both resource and service backends"),
        (None, Some(resource)) => return reference(resource),
        (Some(service), None) => service,
    };
    service.at("name").required_name(names::dns_label);
    match (service.get("port.name"), service.get("port.number")) {
        (None, None) => backend.missing("port name or number is required"),
        (Some(_), Some(_)) => backend.invalid_as("", "cannot set both port name & port number"),
        (Some(port), None) | (None, Some(port)) => port.port(),
    }
}

fn url_path(entry: Cursor) {
    let (kind, path) = (entry.at("pathType"), entry.at("path"));

    kind.one_of(&["Exact", "ImplementationSpecific", "Prefix"]);
    let is_literal = matches!(kind.text(), "Exact" | "Prefix");
    let is_checked = is_literal || (kind.text() == "ImplementationSpecific" && !path.is_empty());
    if is_checked && !path.text().starts_with('/') {
        path.invalid_as(path.text(), "must be an absolute path");
    }
    if !is_literal {
        return;
    }
    for part in ["//", "/./", "/../", "%2f", "%2F"].into_iter().filter(|part| path.text().contains(part)) {
        path.invalid(format!("must not contain '{part}'"));
    }
    for end in ["/..", "/."].into_iter().filter(|end| path.text().ends_with(end)) {
        path.invalid(format!("cannot end with '{end}'"));
    }
}

fn certificate(tls: Cursor) {
    tls.at("hosts").items().for_each(|name| name.name(host));
    tls.at("secretName").optional_name(names::dns_subdomain);
}

fn reference(object: Cursor) {
    object.at("apiGroup").if_set(|group| group.name(names::dns_subdomain));
    object.at("kind").required_name(names::path_segment);
    object.at("name").required_name(names::path_segment);
}

fn class_spec(spec: Cursor) {
    let controller = spec.at("controller");
    controller.at_most_bytes(CONTROLLER_BYTES);
    controller.domain_path();
    let Some(parameters) = spec.get("parameters") else { return };
    reference(parameters);
    let (scope, namespace) = (parameters.at("scope"), parameters.at("namespace"));
    match (scope.text(), namespace.is_set()) {
        ("Namespace", true) => namespace.name(names::dns_label),
        ("Namespace", false) => namespace.missing("`parameters.scope` is set to 'Namespace'"),
        ("Cluster", true) => namespace.forbidden("`parameters.scope` is set to 'Cluster'"),
        _ => scope.one_of(&["Cluster", "Namespace"]),
    }
}
