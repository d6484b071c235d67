//! Accepts or refuses Gateways, attaches routes to them, and makes their status.

use std::collections::BTreeMap;
use std::net::IpAddr;

use balsa_client::ObjectKey;
use serde_json::{Value, json};

use super::condition::Conditions;
use super::listener::Listener;
use super::{Fault, Input, Plan, class, fault, route, service};
use crate::gateway_api::{Field, Gateway};
use crate::world::SERVICE_TYPE;

pub fn plan(input: &Input, plan: &mut Plan) {
    let objects = &input.world.gateway_api;
    objects.classes.iter().for_each(|class| class::plan(input, class, &mut plan.report));
    let mut listeners = BTreeMap::<ObjectKey, Vec<Listener>>::new();
    for gateway in &objects.gateways {
        let mut own: Vec<_> =
            gateway.spec.listeners.iter().map(|spec| Listener::new(input, gateway, spec)).collect();
        if refusal(input, gateway).is_none() {
            own.iter_mut().for_each(|listener| listener.claim(&mut plan.table));
        }
        listeners.insert(ObjectKey::of(&**gateway), own);
    }
    for route in &objects.routes {
        route::plan(input, &**route, &mut listeners, plan);
    }
    for route in &objects.grpc_routes {
        route::plan(input, &**route, &mut listeners, plan);
    }
    let mut services = service::Services::new(input);
    for gateway in objects.gateways.iter().map(|gateway| &**gateway) {
        let listeners = &listeners[&ObjectKey::of(gateway)];
        let addresses = match objects.service_type(gateway) {
            // A mistake in the Gateway or its class must not cost the Service its address.
            Some(_) if refusal(input, gateway).is_some() => Ok(Vec::new()),
            Some(service_type) => services.ensure(gateway, service_type, &mut plan.report),
            None => {
                services.remove(gateway, &mut plan.report);
                let ports = listeners.iter().filter(|it| it.is_served).map(|it| it.spec.port);
                Ok(input.roster.addresses(ports).iter().map(IpAddr::to_string).collect())
            }
        };
        plan.report.status(gateway, &gateway.status, status(input, gateway, listeners, addresses));
    }
    services.remove_other_slices(&mut plan.report);
}

/// A Gateway that asks for more than there is serves nothing: it may rely on a private address or on client certificates.
fn refusal(input: &Input, gateway: &Gateway) -> Option<Fault> {
    let spec = &gateway.spec;
    let service_type = input.world.gateway_api.service_type(gateway);
    if let Some(refusal) = spec.addresses.iter().find_map(|address| address_refusal(address, service_type)) {
        return Some(refusal);
    }
    let is_set = |value: &Value| !value.is_null() && value != "None";
    let fields = [
        (is_set(&spec.infrastructure.parameters_ref), "InvalidParameters", "infrastructure.parametersRef"),
        (is_set(&spec.tls["frontend"]) || is_set(&spec.tls["backend"]), "Invalid", "tls"),
        (is_set(&spec.allowed_listeners["namespaces"]["from"]), "Invalid", "allowedListeners"),
        (is_set(&spec.default_scope), "Invalid", "defaultScope"),
    ];
    match fields.into_iter().find(|(is_used, ..)| *is_used) {
        Some((_, reason, field)) => Some(fault(reason, format!("spec.{field} is not supported: remove it"))),
        None => class::refusal(input.world.gateway_api.class_of(gateway)?),
    }
}

fn address_refusal(address: &Field, service_type: Option<&str>) -> Option<Fault> {
    let message = match (address.r#type.as_str(), service_type) {
        ("" | "IPAddress", Some("LoadBalancer")) => return None,
        ("" | "IPAddress", Some(_)) if address.value.is_empty() => return None,
        ("" | "IPAddress", _) => {
            format!("spec.addresses needs a GatewayClass with the annotation {SERVICE_TYPE}=LoadBalancer")
        }
        _ => "spec.addresses supports only the type IPAddress".to_owned(),
    };
    Some(fault("UnsupportedAddress", message))
}

fn status(
    input: &Input,
    gateway: &Gateway,
    listeners: &[Listener],
    addresses: Result<Vec<String>, Fault>,
) -> Value {
    let invalid: Vec<&str> =
        listeners.iter().filter(|it| it.rejection().is_some()).map(|it| it.spec.name.as_str()).collect();
    let not_valid =
        fault("ListenersNotValid", format!("see the status of the listeners {}", invalid.join(", ")));
    let mut conditions = Conditions::after(Some(&gateway.status), &gateway.metadata, input.now);
    match refusal(input, gateway) {
        None if invalid.len() == listeners.len() => conditions.set("Accepted", "False", &not_valid),
        None if !invalid.is_empty() => conditions.set("Accepted", "True", &not_valid),
        refusal => conditions.unless("Accepted", refusal.as_ref()),
    }
    let is_unserved =
        addresses.as_ref().is_ok_and(Vec::is_empty) || !listeners.iter().any(Listener::is_programmed);
    let unserved = is_unserved.then(|| fault("Invalid", "no machine serves its listeners: see their status"));
    conditions.unless("Programmed", unserved.as_ref().or(addresses.as_ref().err()));
    let typed = |value: &String| json!({ "type": value.parse::<IpAddr>().map_or("Hostname", |_| "IPAddress"), "value": value });
    json!({
        "addresses": addresses.iter().flatten().map(typed).collect::<Value>(),
        "conditions": conditions.list,
        "listeners": listeners.iter().map(Listener::status).collect::<Value>(),
    })
}
