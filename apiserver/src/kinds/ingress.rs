//! Ingresses and their classes.

use std::net::IpAddr;

use serde_json::{Value, json};

use super::check::{self, Check, Errors, all_immutable, named, port, required, value_named};
use super::cursor::{Cursor, judge, judge_at};
use super::default_rules::{Constant::*, Rule, fill};
use super::walk::{items, join, set, text};
use super::{Hooks, names};
use crate::error::FieldError;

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
    validate: validate_ingress,
    ..Hooks::NONE
};

fn validate_ingress(ingress: &Value) -> Errors {
    let mut errors = Vec::new();
    let rules = items(ingress, "/spec/rules");
    let default_backend = ingress.pointer("/spec/defaultBackend");
    if rules.is_empty() && default_backend.is_none() {
        let detail = "either `defaultBackend` or `rules` must be specified";
        errors.push(FieldError::invalid("spec", Value::Null, detail));
    }
    if let Some(backend) = default_backend {
        validate_backend(backend, "spec.defaultBackend", &mut errors);
    }
    for (index, rule) in rules.iter().enumerate() {
        ingress_rule(rule, &format!("spec.rules[{index}]"), &mut errors);
    }
    errors.extend(judge(ingress, |ingress| ingress.at("spec.tls").items().for_each(certificate)));
    check::run(ingress, &[Check::Named("spec", "ingressClassName", names::dns_subdomain)], &mut errors);
    errors
}

fn ingress_rule(rule: &Value, path: &str, errors: &mut Errors) {
    let host = text(rule, "/host");
    if host.parse::<IpAddr>().is_ok() {
        errors.push(FieldError::invalid(join(path, "host"), host, "must be a DNS name, not an IP address"));
    } else if host.contains('*') {
        value_named(host, &join(path, "host"), names::wildcard_subdomain, errors);
    } else if !host.is_empty() {
        value_named(host, &join(path, "host"), names::dns_subdomain, errors);
    }
    let Some(http) = rule.get("http") else { return };
    let path = join(path, "http");
    required(http, &path, "paths", errors);
    for (index, entry) in items(http, "/paths").iter().enumerate() {
        let path = format!("{path}.paths[{index}]");
        errors.extend(judge_at(entry, &path, url_path));
        validate_backend(entry.get("backend").unwrap_or(&Value::Null), &join(&path, "backend"), errors);
    }
}

fn validate_backend(backend: &Value, path: &str, errors: &mut Errors) {
    match (backend.get("service"), backend.get("resource")) {
        (None, None) => errors.push(FieldError::invalid(path, "", "resource or service backend is required")),
        (Some(_), Some(_)) => {
            let detail = "cannot set both resource and service backends";
            errors.push(FieldError::invalid(path, "", detail));
        }
        (Some(service), None) => backend_service(service, &join(path, "service"), errors),
        (None, Some(resource)) => errors.extend(judge_at(resource, &join(path, "resource"), reference)),
    }
}

fn backend_service(service: &Value, path: &str, errors: &mut Errors) {
    if required(service, path, "name", errors) {
        named(service, path, "name", names::dns_label, errors);
    }
    let entry = service.get("port").unwrap_or(&Value::Null);
    let path = join(path, "port");
    match (text(entry, "/name"), entry.get("number")) {
        ("", None) => errors.push(FieldError::required(&path, "port name or number is required")),
        ("", Some(_)) => port(entry, &path, "number", errors),
        (name, None) => value_named(name, &join(&path, "name"), names::port_name, errors),
        (_, Some(_)) => {
            let detail = "cannot set both port name & port number";
            errors.push(FieldError::invalid(&path, entry.clone(), detail));
        }
    }
}

fn url_path(entry: Cursor) {
    let (kind, path) = (entry.at("pathType"), entry.at("path"));
    if !kind.required_because("pathType must be specified") {
        return;
    }
    kind.one_of(&["Exact", "ImplementationSpecific", "Prefix"]);
    let is_literal = matches!(kind.text(), "Exact" | "Prefix");
    if (is_literal || !path.is_empty()) && !path.text().starts_with('/') {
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
    for host in tls.at("hosts").items() {
        host.name(if host.text().contains('*') { names::wildcard_subdomain } else { names::dns_subdomain });
    }
    tls.at("secretName").optional_name(names::dns_subdomain);
}

fn reference(object: Cursor) {
    object.at("apiGroup").if_set(|group| group.name(names::dns_subdomain));
    object.at("kind").required_name(names::path_segment);
    object.at("name").required_name(names::path_segment);
}

fn class_spec(spec: Cursor) {
    let controller = spec.at("controller");
    if controller.required() && controller.at_most_bytes(CONTROLLER_BYTES) {
        match controller.text().split_once('/') {
            None | Some(("", _) | (_, "")) => {
                controller.invalid("must be a domain-prefixed path (such as \"acme.io/foo\")")
            }
            Some((domain, _)) => controller.name_as(domain, names::dns_subdomain),
        }
    }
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
