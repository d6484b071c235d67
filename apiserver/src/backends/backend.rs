//! An API service with a Service behind it: where its requests go, and whether they can be answered.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use balsa_kinds::walk::{flag, int, items, text};
use rustls::client::ResolvesClientCert;
use serde_json::Value;

use super::link::{Expected, Link};
use crate::egress::{Egress, Network};

const HTTPS_PORT: u16 = 443;

pub struct Backend {
    /// `v1beta1.metrics.k8s.io`
    pub name: String,
    pub group: String,
    pub version: String,
    pub service: ServicePort,
    /// The error says why there can be no connection.
    pub link: Result<Link, String>,
    /// As the condition of the object says.
    is_available: AtomicBool,
}

impl Backend {
    /// None: this server answers itself.
    pub(crate) fn of(
        object: &Value,
        identity: Option<Arc<dyn ResolvesClientCert>>,
        egress: &Egress,
    ) -> Option<Backend> {
        let spec = &object["spec"];
        let service = spec.get("service").filter(|service| service.is_object())?;
        let port = int(service, "/port").and_then(|port| u16::try_from(port).ok()).unwrap_or(HTTPS_PORT);
        let service = ServicePort {
            namespace: text(service, "/namespace").into(),
            name: text(service, "/name").into(),
            port,
        };
        let expected = Expected {
            name: &format!("{}.{}.svc", service.name, service.namespace),
            ca_bundle: text(spec, "/caBundle"),
            is_unverified: flag(spec, "/insecureSkipTLSVerify"),
        };
        Some(Backend {
            name: text(object, "/metadata/name").into(),
            group: text(spec, "/group").into(),
            version: text(spec, "/version").into(),
            link: Link::new(egress.dialer(Network::Cluster), &expected, identity),
            service,
            is_available: AtomicBool::new(says_available(object)),
        })
    }

    /// `/apis/GROUP/VERSION`
    pub fn path(&self) -> String {
        format!("/apis/{}/{}", self.group, self.version)
    }

    pub fn is_available(&self) -> bool {
        self.is_available.load(Ordering::Relaxed)
    }

    /// Follows the status of the object, which may be another server's finding.
    pub fn note_status(&self, object: &Value) {
        self.is_available.store(says_available(object), Ordering::Relaxed);
    }
}

pub fn available(object: &Value) -> Option<&Value> {
    items(object, "/status/conditions").iter().find(|condition| text(condition, "/type") == "Available")
}

fn says_available(object: &Value) -> bool {
    available(object).is_some_and(|condition| text(condition, "/status") == "True")
}

/// A port of a Service, by its number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServicePort {
    pub namespace: String,
    pub name: String,
    pub port: u16,
}
