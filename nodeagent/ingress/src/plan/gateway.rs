//! GatewayClasses and Gateways: whether they are accepted, and their status.

use std::collections::BTreeMap;

use balsa_client::ObjectKey;
use serde_json::{Value, json};

use super::condition::Conditions;
use super::listener::Listener;
use super::{Fault, Input, Plan, fault, route};
use crate::gateway_api::{Gateway, GatewayClass};

pub fn plan(input: &Input, plan: &mut Plan) {
    let objects = &input.world.gateway_api;
    for class in &objects.classes {
        let mut conditions = Conditions::after(Some(&class.status), &class.metadata, input.now);
        conditions.unless("Accepted", class_refusal(class).as_ref());
        plan.report.status(&**class, &class.status, json!({ "conditions": conditions.list }));
    }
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
        route::plan(input, route, &mut listeners, plan);
    }
    for gateway in objects.gateways.iter().map(|gateway| &**gateway) {
        plan.report.status(
            gateway,
            &gateway.status,
            status(input, gateway, &listeners[&ObjectKey::of(gateway)]),
        );
    }
}

fn class_refusal(class: &GatewayClass) -> Option<Fault> {
    let message = "the controller has no parameters: remove parametersRef from the GatewayClass";
    (!class.spec.parameters_ref.is_null()).then(|| fault("InvalidParameters", message))
}

/// A Gateway that asks for more than there is serves nothing: it may rely on a private address or on client certificates.
fn refusal(input: &Input, gateway: &Gateway) -> Option<Fault> {
    let spec = &gateway.spec;
    let is_set = |value: &Value| !value.is_null() && value != "None";
    let fields = [
        (!spec.addresses.is_empty(), "UnsupportedAddress", "addresses"),
        (is_set(&spec.infrastructure["parametersRef"]), "InvalidParameters", "infrastructure.parametersRef"),
        (is_set(&spec.tls["frontend"]) || is_set(&spec.tls["backend"]), "Invalid", "tls"),
        (is_set(&spec.allowed_listeners["namespaces"]["from"]), "Invalid", "allowedListeners"),
        (is_set(&spec.default_scope), "Invalid", "defaultScope"),
    ];
    match fields.into_iter().find(|(is_used, ..)| *is_used) {
        Some((_, reason, field)) => Some(fault(reason, format!("spec.{field} is not supported: remove it"))),
        None => class_refusal(input.world.gateway_api.class_of(gateway)?),
    }
}

fn status(input: &Input, gateway: &Gateway, listeners: &[Listener]) -> Value {
    let served = listeners.iter().filter(|listener| listener.is_served);
    let addresses = input.roster.addresses(served.map(|listener| listener.spec.port));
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
    let unserved =
        addresses.is_empty().then(|| fault("Invalid", "no machine serves its listeners: see their status"));
    conditions.unless("Programmed", unserved.as_ref());
    json!({
        "addresses": addresses.iter().map(|ip| json!({ "type": "IPAddress", "value": ip })).collect::<Value>(),
        "conditions": conditions.list,
        "listeners": listeners.iter().map(Listener::status).collect::<Value>(),
    })
}
