//! Plans one listener. Among Gateways that share the machines' addresses, the oldest gets a port and hostname.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use balsa_base::json::items;
use balsa_client::ObjectKey;
use balsa_machinery::Selector;
use k8s_openapi::api::core::v1::Secret;
use rustls::sign::CertifiedKey;
use serde_json::{Value, json};

use super::condition::Conditions;
use super::{Fault, Input, fault, reference};
use crate::gateway_api::{self, AnyRoute, GROUP, Gateway, GrpcRoute, HttpRoute, Reference};
use crate::limits::PORTS;
use crate::roster::Roster;
use crate::table::{self, Port, Routes, Table};
use crate::target_port;

pub struct Listener<'a> {
    input: &'a Input,
    gateway: &'a Gateway,
    pub spec: &'a gateway_api::Listener,
    certificates: Result<Vec<Arc<CertifiedKey>>, Fault>,
    refusal: Option<Fault>,
    conflict: Option<Fault>,
    /// Whether the table has it, with all that it needs.
    pub is_served: bool,
    /// The kind and key of each route.
    pub attached: BTreeSet<(&'static str, ObjectKey)>,
    /// The port on this machine. `None` if no target port is free.
    local_port: Option<u16>,
    has_service: bool,
    /// The members with the ports as this Gateway numbers them.
    roster: Cow<'a, Roster>,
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
        let certificates = spec.tls.certificate_refs.iter().filter(|_| spec.is_http()).map(resolve).collect();
        let has_service = input.world.gateway_api.service_type(gateway).is_some();
        let (local_port, roster) = if has_service {
            let key = target_port::key(gateway, spec.port);
            (input.target_ports.get(&key).copied(), Cow::Owned(input.roster.through_service(&key, spec.port)))
        } else {
            (Some(spec.port), Cow::Borrowed(&input.roster))
        };
        Self {
            local_port,
            has_service,
            roster,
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
        let is_target = |port: &u16| self.input.target_ports.values().any(|target| target == port);
        let Some(local_port) = self.local_port.filter(|port| self.has_service || !is_target(port)) else {
            let message = if self.has_service {
                "no target port is free: delete another Gateway, or check --reserved-ports"
            } else {
                "the Service of another Gateway leads to this port: choose another"
            };
            self.refusal = Some(fault("PortUnavailable", message));
            return;
        };
        let port = table.get(&local_port);
        let mut siblings =
            self.gateway.spec.listeners.iter().filter(|other| other.port == spec.port && other.is_http());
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
            let service_port = self.has_service.then_some(spec.port);
            let port =
                table.entry(local_port).or_insert_with(|| Port { is_tls, service_port, ..Port::default() });
            port.listeners
                .insert(spec.hostname.clone(), table::Listener { certificates, routes: Routes::new() });
            self.is_served = self.certificates.is_ok();
        }
    }

    pub fn routes<'t>(&self, table: &'t mut Table) -> Option<&'t mut Routes> {
        let listener = table.get_mut(&self.local_port?)?.listeners.get_mut(&self.spec.hostname)?;
        self.is_served.then_some(&mut listener.routes)
    }

    pub fn is_programmed(&self) -> bool {
        self.is_served && self.roster.is_open(self.spec.port)
    }

    pub fn allows<R: AnyRoute>(&self, route: &R) -> bool {
        let (allowed, namespace) = (&self.spec.allowed_routes.namespaces, &route.metadata().namespace);
        let selects = || {
            let labels =
                self.input.world.gateway_api.namespaces.get(namespace.as_ref()?)?.metadata.labels.as_ref()?;
            Some(Selector::from_label_selector(allowed.selector.as_ref()?).ok()?.matches(labels))
        };
        self.takes::<R>()
            && match allowed.from.as_str() {
                "All" => true,
                "Selector" => selects() == Some(true),
                "Same" | "" => *namespace == self.gateway.metadata.namespace,
                _ => false,
            }
    }

    /// The cause if it is not accepted.
    pub fn rejection(&self) -> Option<Fault> {
        let (roster, port) = (&self.roster, self.spec.port);
        let closed = roster.failure(port).filter(|_| !roster.is_open(port));
        self.refusal.clone().or(self.conflict.clone()).or(closed.map(|cause| fault("PortUnavailable", cause)))
    }

    pub fn status(&self) -> Value {
        let (roster, spec) = (&self.roster, self.spec);
        let old = items(&self.gateway.status["listeners"]).find(|old| old["name"] == spec.name);
        let mut conditions = Conditions::after(old, &self.gateway.metadata, self.input.now);
        conditions.unless("Accepted", self.rejection().as_ref());
        conditions.only_with("Conflicted", self.conflict.as_ref());
        let other_kind =
            spec.allowed_routes.kinds.iter().find(|kind| !kind.is::<HttpRoute>() && !kind.is::<GrpcRoute>());
        let other_kind =
            other_kind.map(|_| fault("InvalidRouteKinds", "only HTTPRoute and GRPCRoute are supported"));
        conditions.unless("ResolvedRefs", self.certificates.as_ref().err().or(other_kind.as_ref()));
        if self.is_programmed() {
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
        let kinds: Value =
            [self.kind::<HttpRoute>(), self.kind::<GrpcRoute>()].into_iter().flatten().collect();
        json!({
            "name": spec.name, "supportedKinds": kinds,
            "attachedRoutes": self.attached.len(), "conditions": conditions.list,
        })
    }

    fn kind<R: AnyRoute>(&self) -> Option<Value> {
        self.takes::<R>().then(|| json!({ "group": GROUP, "kind": R::KIND }))
    }

    fn takes<R: AnyRoute>(&self) -> bool {
        let kinds = &self.spec.allowed_routes.kinds;
        self.spec.is_http() && (kinds.is_empty() || kinds.iter().any(Reference::is::<R>))
    }
}

fn refusal(spec: &gateway_api::Listener) -> Option<Fault> {
    if !spec.is_http() {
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
