//! One listener of a Gateway. All Gateways share the machines' addresses, so the oldest gets a port and hostname.

use std::collections::BTreeSet;
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_machinery::Selector;
use k8s_openapi::api::core::v1::Secret;
use rustls::sign::CertifiedKey;
use serde_json::{Value, json};

use super::condition::{Conditions, items};
use super::{Fault, Input, fault, reference};
use crate::gateway_api::{self, GROUP, Gateway, HttpRoute, Reference};
use crate::limits::PORTS;
use crate::table::{self, Port, Routes, Table};

pub struct Listener<'a> {
    input: &'a Input,
    gateway: &'a Gateway,
    pub spec: &'a gateway_api::Listener,
    certificates: Result<Vec<Arc<CertifiedKey>>, Fault>,
    refusal: Option<Fault>,
    conflict: Option<Fault>,
    /// Whether the table has it, with all that it needs.
    pub is_served: bool,
    pub attached: BTreeSet<ObjectKey>,
}

impl<'a> Listener<'a> {
    pub fn new(input: &'a Input, gateway: &'a Gateway, spec: &'a gateway_api::Listener) -> Self {
        let resolve = |secret: &Reference| {
            if !secret.is::<Secret>() {
                return Err(fault("InvalidCertificateRef", format!("{} must be a Secret", secret.name)));
            }
            reference::certificate(
                &input.world,
                &reference::permitted::<_, Secret>(&input.world, gateway, secret)?,
            )
        };
        let certificates = spec.tls.certificate_refs.iter().filter(|_| is_http(spec)).map(resolve).collect();
        Self {
            input,
            gateway,
            spec,
            certificates,
            refusal: refusal(spec),
            conflict: None,
            is_served: false,
            attached: BTreeSet::new(),
        }
    }

    /// A listener with a broken certificate keeps its hostname, or a younger Gateway would get its requests.
    pub fn claim(&mut self, table: &mut Table) {
        let (spec, is_tls) = (self.spec, self.spec.protocol == "HTTPS");
        if self.refusal.is_some() {
            return;
        }
        let port = table.get(&spec.port);
        let mut siblings =
            self.gateway.spec.listeners.iter().filter(|other| other.port == spec.port && is_http(other));
        if siblings.any(|other| other.protocol != spec.protocol)
            || port.is_some_and(|port| port.is_tls != is_tls)
        {
            self.conflict = Some(fault(
                "ProtocolConflict",
                "the port is also used with another protocol: choose another",
            ));
        } else if port.is_some_and(|port| port.listeners.contains_key(&spec.hostname)) {
            self.conflict = Some(fault(
                "HostnameConflict",
                "an older Gateway has this port and hostname: change one of them",
            ));
        } else if port.is_none() && table.len() >= PORTS {
            self.refusal =
                Some(fault("PortUnavailable", format!("{PORTS} ports are in use: share one of them")));
        } else {
            let certificates = self.certificates.clone().unwrap_or_default();
            let port = table.entry(spec.port).or_insert_with(|| Port { is_tls, ..Port::default() });
            port.listeners
                .insert(spec.hostname.clone(), table::Listener { certificates, routes: Routes::new() });
            self.is_served = self.certificates.is_ok();
        }
    }

    pub fn routes<'t>(&self, table: &'t mut Table) -> Option<&'t mut Routes> {
        let listener = table.get_mut(&self.spec.port)?.listeners.get_mut(&self.spec.hostname)?;
        self.is_served.then_some(&mut listener.routes)
    }

    pub fn allows(&self, route: &HttpRoute) -> bool {
        let (allowed, namespace) = (&self.spec.allowed_routes.namespaces, &route.metadata.namespace);
        let selects = || {
            let labels =
                self.input.world.gateway_api.namespaces.get(namespace.as_ref()?)?.metadata.labels.as_ref()?;
            Some(Selector::from_label_selector(allowed.selector.as_ref()?).ok()?.matches(labels))
        };
        self.takes_http_routes()
            && match allowed.from.as_str() {
                "All" => true,
                "Selector" => selects() == Some(true),
                "Same" | "" => *namespace == self.gateway.metadata.namespace,
                _ => false,
            }
    }

    /// The cause if it is not accepted.
    pub fn rejection(&self) -> Option<Fault> {
        let (roster, port) = (&self.input.roster, self.spec.port);
        let closed = roster.failure(port).filter(|_| !roster.is_open(port));
        self.refusal.clone().or(self.conflict.clone()).or(closed.map(|cause| fault("PortUnavailable", cause)))
    }

    pub fn status(&self) -> Value {
        let (roster, spec) = (&self.input.roster, self.spec);
        let old = items(&self.gateway.status["listeners"]).iter().find(|old| old["name"] == spec.name);
        let mut conditions = Conditions::after(old, &self.gateway.metadata, self.input.now);
        conditions.unless("Accepted", self.rejection().as_ref());
        conditions.only_with("Conflicted", self.conflict.as_ref());
        let other_kind = spec.allowed_routes.kinds.iter().find(|kind| !kind.is::<HttpRoute>());
        let other_kind = other_kind.map(|_| fault("InvalidRouteKinds", "only HTTPRoute is supported"));
        conditions.unless("ResolvedRefs", self.certificates.as_ref().err().or(other_kind.as_ref()));
        if self.is_served && roster.is_open(spec.port) {
            conditions.set(
                "Programmed",
                "True",
                &fault("Programmed", roster.failure(spec.port).unwrap_or_default()),
            );
        } else {
            conditions.set(
                "Programmed",
                "False",
                &fault("Invalid", "see its other conditions, and those of the Gateway"),
            );
        }
        let kinds = self.takes_http_routes().then(|| json!({ "group": GROUP, "kind": "HTTPRoute" }));
        json!({
            "name": spec.name, "supportedKinds": kinds.as_slice(),
            "attachedRoutes": self.attached.len(), "conditions": conditions.list,
        })
    }

    fn takes_http_routes(&self) -> bool {
        let kinds = &self.spec.allowed_routes.kinds;
        is_http(self.spec) && (kinds.is_empty() || kinds.iter().any(Reference::is::<HttpRoute>))
    }
}

fn is_http(spec: &gateway_api::Listener) -> bool {
    matches!(spec.protocol.as_str(), "HTTP" | "HTTPS")
}

fn refusal(spec: &gateway_api::Listener) -> Option<Fault> {
    if !is_http(spec) {
        Some(fault(
            "UnsupportedProtocol",
            "only HTTP and HTTPS are supported: use a Service of type LoadBalancer",
        ))
    } else if !spec.tls.options.is_empty() {
        Some(fault("UnsupportedValue", "tls.options is not supported: remove it"))
    } else if spec.protocol == "HTTPS" && spec.tls.certificate_refs.is_empty() {
        Some(fault("UnsupportedValue", "HTTPS needs tls.certificateRefs"))
    } else {
        None
    }
}
