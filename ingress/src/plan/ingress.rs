//! Merges all Ingresses into one set of routes. An Ingress has no conditions, so its faults become events.

use std::sync::Arc;

use balsa_proto::client::ObjectKey;
use http::StatusCode;
use k8s_openapi::api::networking::v1::{HTTPIngressPath, Ingress, IngressBackend, IngressSpec};
use serde_json::{Value, json};

use super::{Fault, Input, Plan, fault, reference};
use crate::host;
use crate::report::Report;
use crate::table::{self, Backend, Edits, Ingresses, Match, Route, Rule};
use crate::world::annotation;

const SSL_REDIRECT: &str = "ingress.balsa.local/ssl-redirect";

pub fn plan(input: &Input, plan: &mut Plan) {
    let mut merged = Ingresses::default();
    for ingress in &input.world.ingresses {
        let Some(spec) = &ingress.spec else { continue };
        let mut merge = Merge { input, ingress, spec, merged: &mut merged, report: &mut plan.report };
        merge.rules();
        merge.certificates();
        merge.check_annotations();
        let ports =
            [input.http_port].into_iter().chain(spec.tls.iter().flatten().next().map(|_| input.https_port));
        for port in ports.clone() {
            plan.table.entry(port).or_default().is_tls = port == input.https_port;
            if let Some(failure) = input.roster.failure(port) {
                merge.warn(fault("PortUnavailable", failure));
            }
        }
        let addresses: Vec<Value> =
            input.roster.addresses(ports).iter().map(|ip| json!({ "ip": ip })).collect();
        plan.report.status(
            &**ingress,
            &json!(ingress.status),
            json!({ "loadBalancer": { "ingress": addresses } }),
        );
    }
    let merged = Arc::new(merged);
    plan.table.values_mut().for_each(|port| port.ingresses = merged.clone());
}

/// Adds one Ingress to the older ones.
struct Merge<'a> {
    input: &'a Input,
    ingress: &'a Ingress,
    spec: &'a IngressSpec,
    merged: &'a mut Ingresses,
    report: &'a mut Report,
}

impl Merge<'_> {
    fn rules(&mut self) {
        let default = self.spec.default_backend.as_ref().map(|backend| self.route(Match::default(), backend));
        for rule in self.spec.rules.iter().flatten() {
            let host = rule.host.as_deref().unwrap_or_default();
            self.merged.routes.entry(host::of_ingress(host)).or_default().extend(default.clone());
            for path in rule.http.iter().flat_map(|http| &http.paths) {
                self.path(host, path);
            }
        }
        if self.merged.default.is_none() {
            self.merged.default = default;
        } else if self.spec.rules.as_ref().is_none_or(Vec::is_empty) {
            self.warn(fault("Conflict", "an older Ingress has the default backend: remove one of them"));
        }
    }

    fn path(&mut self, host: &str, given: &HTTPIngressPath) {
        let path = given.path.as_deref().filter(|path| !path.is_empty()).unwrap_or("/");
        let Some(when) = Match::of_path(path, &given.path_type) else {
            return self.warn(fault(
                "UnsupportedValue",
                format!("the path {path} has a dot segment or a wrong escape"),
            ));
        };
        if given.path_type == "ImplementationSpecific" && path.contains(['*', '(', '[']) {
            self.warn(fault(
                "UnsupportedValue",
                format!("the path {path} is a plain prefix here, not a pattern"),
            ));
        }
        let route = self.route(when, &given.backend);
        let routes = self.merged.routes.entry(host::of_ingress(host)).or_default();
        if routes.iter().any(|older| older.when == route.when) {
            return self
                .warn(fault("Conflict", format!("an older rule serves {host}{path}: remove one of them")));
        }
        table::insert(routes, route);
    }

    fn route(&mut self, when: Match, backend: &IngressBackend) -> Route {
        let endpoints = match &backend.service {
            Some(service) => reference::endpoints(
                &self.input.world,
                &self.key(&service.name),
                &service.port.clone().unwrap_or_default(),
            ),
            None => Err(fault("InvalidKind", "resource backends are not supported: name a Service")),
        };
        let endpoints = endpoints.map_err(|fault| self.warn(fault)).or(Err(StatusCode::SERVICE_UNAVAILABLE));
        let backends = vec![Backend { weight: 1, endpoints, edits: Edits::default() }];
        let https_port =
            (annotation(self.ingress, SSL_REDIRECT) == Some("true")).then_some(self.input.https_port);
        Route { when, rule: Arc::new(Rule { backends, https_port, ..Rule::default() }) }
    }

    /// An entry without hosts serves every name that has no certificate. One without a Secret relies on such an entry.
    fn certificates(&mut self) {
        for tls in self.spec.tls.iter().flatten() {
            let Some(name) = tls.secret_name.as_ref().filter(|name| !name.is_empty()) else { continue };
            let pair = reference::certificate(&self.input.world, &self.key(name));
            let Ok(pair) = pair.map_err(|fault| self.warn(fault)) else { continue };
            let hosts = tls.hosts.clone().filter(|hosts| !hosts.is_empty());
            for host in hosts.unwrap_or_else(|| vec![String::new()]) {
                if self.merged.certificates.entry(host::of_ingress(&host)).or_insert(pair.clone()).cert
                    != pair.cert
                {
                    self.warn(fault(
                        "Conflict",
                        format!("an older certificate serves the host {host:?}: remove one of them"),
                    ));
                }
            }
        }
    }

    /// Those of other controllers may ask for authentication, so their author must learn that they do nothing.
    fn check_annotations(&mut self) {
        let names = self.ingress.metadata.annotations.iter().flatten().map(|(name, _)| name.as_str());
        let foreign: Vec<&str> = names.filter(|name| name.contains("ingress.kubernetes.io/")).collect();
        if !foreign.is_empty() {
            let message =
                format!("annotations of other controllers have no effect: {:.900}", foreign.join(", "));
            self.warn(fault("UnsupportedValue", message));
        }
    }

    fn key(&self, name: &str) -> ObjectKey {
        ObjectKey { name: name.to_owned(), ..ObjectKey::of(self.ingress) }
    }

    fn warn(&mut self, fault: Fault) {
        self.report.warn(self.ingress, fault);
    }
}
