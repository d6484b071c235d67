//! Whether an API service can answer: first what its Service and endpoints say, then what it says itself.
//!
//! Source: kube-aggregator's `controllers/status/remote` (order, reasons and texts).

use balsa_kinds::meta;
use balsa_kinds::walk::text;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use http::StatusCode;
use serde_json::{Value, json};

use super::ask::ask;
use crate::backends::backend::Backend;
use crate::cache::Reader;
use crate::limits;
use crate::service_address::ready;

/// A condition without its time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub is_available: bool,
    pub reason: &'static str,
    pub message: String,
}

impl Finding {
    fn not(reason: &'static str, message: String) -> Finding {
        Finding { is_available: false, reason, message }
    }

    /// The conditions of the object with this one; None if they say so already.
    pub fn noted(&self, conditions: &[Value], now: jiff::Timestamp) -> Option<Vec<Value>> {
        let status = if self.is_available { "True" } else { "False" };
        let mut condition = json!({
            "type": "Available", "status": status, "reason": self.reason, "message": self.message,
            "lastTransitionTime": meta::format_time(now),
        });
        let mut conditions = conditions.to_vec();
        let Some(present) = conditions.iter_mut().find(|condition| text(condition, "/type") == "Available")
        else {
            conditions.push(condition);
            return Some(conditions);
        };
        if text(present, "/status") == status {
            if text(present, "/reason") == self.reason && text(present, "/message") == self.message {
                return None;
            }
            condition["lastTransitionTime"] = present["lastTransitionTime"].take();
        }
        *present = condition;
        Some(conditions)
    }
}

/// What is wrong with the Service or its endpoints; None: it is worth asking.
pub fn obstacle(reader: &dyn Reader, backend: &Backend) -> Option<Finding> {
    let place = &backend.service;
    let here = format!("service/{} in {:?}", place.name, place.namespace);
    let Some(service) = place.service(reader) else {
        return Some(Finding::not("ServiceNotFound", format!("{here} is not present")));
    };
    if text(&service, "/spec/type") != "ClusterIP" {
        return None;
    }
    let Ok(port) = place.port_name(&service) else {
        let why = format!("{here} is not listening on port {}", place.port);
        return Some(Finding::not("ServicePortError", why));
    };
    let slices = place.endpoint_slices(reader);
    if slices.is_empty() {
        let why = format!("cannot find endpointslices for {here}");
        return Some(Finding::not("EndpointsNotFound", why));
    }
    if slices.iter().any(|slice| !ready(&slice.value(), &port).is_empty()) {
        return None;
    }
    let why = format!("endpointslices for {here} have no addresses with port name {port:?}");
    Some(Finding::not("MissingEndpoints", why))
}

/// Asks for the list of resources. One server of several may be gone: only if the first does not answer, others are tried.
pub async fn check(reader: &dyn Reader, backend: &Backend, routes_to_endpoints: bool) -> Finding {
    if let Some(finding) = obstacle(reader, backend) {
        return finding;
    }
    let mut failure = match listed(reader, backend, routes_to_endpoints).await {
        Ok(()) => return passed(),
        Err(why) => why,
    };
    let more = 1..limits::BACKEND_PROBES;
    let mut others: FuturesUnordered<_> =
        more.map(|_| listed(reader, backend, routes_to_endpoints)).collect();
    while let Some(answered) = others.next().await {
        match answered {
            Ok(()) => return passed(),
            Err(why) => failure = why,
        }
    }
    Finding::not("FailedDiscoveryCheck", failure)
}

fn passed() -> Finding {
    Finding { is_available: true, reason: "Passed", message: "all checks passed".to_owned() }
}

async fn listed(reader: &dyn Reader, backend: &Backend, routes_to_endpoints: bool) -> Result<(), String> {
    let base = backend.service.url(reader, routes_to_endpoints)?;
    let url = format!("{base}{}", backend.path());
    let answered = ask(backend, &base, &backend.path(), &[]).await;
    let why = match answered {
        Ok(answer) if answer.status.is_success() => return Ok(()),
        Ok(answer) => format!("bad status from {url}: {}", StatusCode::as_u16(&answer.status)),
        Err(why) => format!("Get {url:?}: {why}"),
    };
    Err(format!("failing or missing response from {url}: {why}"))
}
