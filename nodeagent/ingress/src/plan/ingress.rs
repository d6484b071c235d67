//! Merges all Ingresses into one set of routes. An Ingress has no conditions, so its faults become events.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use balsa_client::ObjectKey;
use http::StatusCode;
use k8s_openapi::api::networking::v1::{HTTPIngressPath, Ingress, IngressBackend, IngressSpec};
use serde_json::{Value, json};

use super::annotations::{Annotations, Https, not_served};
use super::{Fault, Input, Plan, fault, foreign, reference};
use crate::access::Access;
use crate::limits::PATTERNS_PER_HOST;
use crate::pattern::{self, Pattern};
use crate::report::Report;
use crate::table::{self, Backend, Edits, Ingresses, Match, Route, Rule};
use crate::{host, path};

pub fn plan(input: &Input, plan: &mut Plan) {
    let (mut merged, hosts) = (Ingresses::default(), Hosts::of(&input.world.ingresses));
    for ingress in &input.world.ingresses {
        let Some(spec) = &ingress.spec else { continue };
        let annotations = Annotations::of(&input.world, ingress);
        annotations.faults.iter().for_each(|fault| plan.report.warn(&**ingress, fault.clone()));
        let (hosts, report) = (&hosts, &mut plan.report);
        let mut merge = Merge { input, ingress, spec, annotations, hosts, merged: &mut merged, report };
        if foreign::is_canary(ingress) {
            merge.warn(fault("NotServed", "canaries get no traffic: use the weights of an HTTPRoute"));
        } else {
            merge.rules();
        }
        merge.certificates();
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

/// The facts about a host that any of its Ingresses can set.
#[derive(Default)]
struct Hosts {
    /// Host patterns.
    with_tls: BTreeSet<String>,
    /// By namespace and host, the name of an Ingress whose annotations restrict the whole host. Other namespaces are
    /// not affected, or any tenant could switch off any site.
    not_served: BTreeMap<(String, String), String>,
}

impl Hosts {
    fn of(ingresses: &[Arc<Ingress>]) -> Self {
        let mut hosts = Self::default();
        for ingress in ingresses {
            let (key, Some(spec)) = (ObjectKey::of(&**ingress), &ingress.spec) else { continue };
            for tls in spec.tls.iter().flatten() {
                hosts.with_tls.extend(tls.hosts.iter().flatten().map(|name| host::of_ingress(name)));
            }
            if foreign::restricts_host(ingress) {
                let names = spec.rules.iter().flatten().map(|rule| rule.host.clone().unwrap_or_default());
                hosts.not_served.extend(names.map(|name| ((key.namespace.clone(), name), key.name.clone())));
            }
        }
        hosts
    }
}

/// Adds one Ingress to the older ones.
struct Merge<'a> {
    input: &'a Input,
    ingress: &'a Ingress,
    spec: &'a IngressSpec,
    annotations: Annotations,
    hosts: &'a Hosts,
    merged: &'a mut Ingresses,
    report: &'a mut Report,
}

impl Merge<'_> {
    fn rules(&mut self) {
        for rule in self.spec.rules.iter().flatten() {
            let host = rule.host.as_deref().unwrap_or_default();
            let default = self.default_route(host);
            self.merged.routes.entry(host::of_ingress(host)).or_default().extend(default);
            for path in rule.http.iter().flat_map(|http| &http.paths) {
                self.path(host, path);
            }
        }
        let default = self.default_route("");
        if self.merged.default.is_none() {
            self.merged.default = default;
        } else if self.spec.rules.as_ref().is_none_or(Vec::is_empty) {
            self.warn(fault("Conflict", "an older Ingress has the default backend: remove one of them"));
        }
    }

    fn default_route(&mut self, host: &str) -> Option<Route> {
        let rule = self.rule(host, self.spec.default_backend.as_ref()?);
        Some(Route { when: Match::default(), rule: Arc::new(rule) })
    }

    fn path(&mut self, host: &str, given: &HTTPIngressPath) {
        let path = given.path.as_deref().filter(|path| !path.is_empty()).unwrap_or("/");
        let when = self.matcher(host, path, &given.path_type);
        let rewrite_target = self.annotations.rewrite_target.clone().filter(|target| target.as_str() != path);
        let rule = Arc::new(Rule { rewrite_target, ..self.rule(host, &given.backend) });
        let routes = self.merged.routes.entry(host::of_ingress(host)).or_default();
        let is_same = |Route { when: older, .. }: &Route| {
            (&older.path, older.is_exact, older.pattern.is_some())
                == (&when.path, when.is_exact, when.pattern.is_some())
        };
        if routes.iter().any(is_same) {
            return self
                .warn(fault("Conflict", format!("an older rule serves {host}{path}: remove one of them")));
        }
        table::insert(routes, Route { when, rule });
    }

    /// A path that cannot be matched as it was meant still gets a route, so that its access rule covers all it could mean.
    fn matcher(&mut self, host: &str, path: &str, path_type: &str) -> Match {
        let (is_specific, has_operator) =
            (path_type == "ImplementationSpecific", pattern::has_operator(path));
        let loose = path::loose(if has_operator { pattern::stem(path) } else { path });
        let as_given = Match { path: path.to_owned(), loose: loose.clone(), ..Match::default() };
        let plain = Match::of_path(path, path_type);
        let problem = if has_operator && self.annotations.uses_regex {
            match self.compile(host, path) {
                Ok(pattern) => return Match { pattern: Some(pattern), ..as_given },
                Err(problem) => Some(problem),
            }
        } else if plain.is_none() {
            Some("has a dot segment or a wrong escape")
        } else {
            (has_operator && is_specific).then_some("is a plain prefix here, not a pattern")
        };
        if let Some(problem) = problem {
            self.warn(fault("UnsupportedValue", format!("the path {path:.900} {problem}")));
        }
        let when = plain.unwrap_or(as_given);
        if has_operator {
            return Match { loose, is_open_ended: true, ..when };
        }
        // To nginx, such a path is a prefix of characters: `/admin` covers `/admin.php`.
        Match { is_open_ended: (is_specific || self.annotations.uses_regex) && !path.ends_with('/'), ..when }
    }

    fn compile(&self, host: &str, path: &str) -> Result<Pattern, &'static str> {
        let routes = self.merged.routes.get(&host::of_ingress(host)).into_iter().flatten();
        if routes.filter(|route| route.when.pattern.is_some()).count() >= PATTERNS_PER_HOST {
            return Err("is not matched, since its host has too many regular expressions");
        }
        Pattern::compile(path)
    }

    fn rule(&mut self, host: &str, backend: &IngressBackend) -> Rule {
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
        let redirects = match self.annotations.https {
            Https::Never => false,
            Https::IfHostHasTls => self.has_tls(host),
            Https::Always => true,
        };
        Rule {
            access: self.access(host),
            backends,
            https_port: redirects.then_some(self.input.https_port),
            body_bytes: self.annotations.body_bytes,
            ..Rule::default()
        }
    }

    fn has_tls(&self, host: &str) -> bool {
        let is_many_hosts = host.is_empty() || host.starts_with('*');
        let mut own = self.spec.tls.iter().flatten();
        own.any(|tls| is_many_hosts || tls.hosts.as_ref().is_none_or(Vec::is_empty))
            || host::patterns(host).iter().any(|pattern| self.hosts.with_tls.contains(pattern))
    }

    fn access(&mut self, host: &str) -> Option<Arc<Access>> {
        let own = ObjectKey::of(self.ingress);
        match self.hosts.not_served.get(&(own.namespace, host.to_owned())) {
            Some(other) if *other != own.name => {
                let message = format!(
                    "the host {host:?} answers 503, since annotations of the Ingress {other} restrict all of it: see its events"
                );
                self.warn(fault("NotServed", message));
                Some(not_served())
            }
            _ => self.annotations.access.clone(),
        }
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

    fn key(&self, name: &str) -> ObjectKey {
        ObjectKey { name: name.to_owned(), ..ObjectKey::of(self.ingress) }
    }

    fn warn(&mut self, fault: Fault) {
        self.report.warn(self.ingress, fault);
    }
}
