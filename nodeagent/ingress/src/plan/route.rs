//! Attaches a route to the listeners that it names and that allow it. Entries of other controllers stay in its status.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use balsa_base::json::items;
use balsa_client::ObjectKey;
use serde::Deserialize;
use serde_json::{Value, json};

use super::condition::Conditions;
use super::listener::Listener;
use super::rule::Rules;
use super::{Fault, Input, Plan, fault};
use crate::gateway_api::{AnyRoute, Gateway, Reference};
use crate::table::{self, Table};
use crate::{CONTROLLER, host};

pub fn plan(
    input: &Input,
    route: &impl AnyRoute,
    gateways: &mut BTreeMap<ObjectKey, Vec<Listener>>,
    plan: &mut Plan,
) {
    let rules = LazyCell::new(|| Rules::of(&input.world, route));
    let (old, foreign): (Vec<&Value>, Vec<_>) =
        items(&route.status()["parents"]).partition(|entry| entry["controllerName"] == CONTROLLER);
    let mut new = Vec::new();
    for given in &route.spec().parent_refs {
        let Some(parent) = Reference::deserialize(given).ok().filter(Reference::is::<Gateway>) else {
            continue;
        };
        let Some(listeners) = gateways.get_mut(&parent.key(route.metadata())) else { continue };
        let refusal = match choose(route, &parent, listeners) {
            Ok(chosen) => {
                chosen.into_iter().for_each(|listener| attach(route, &rules, listener, &mut plan.table));
                rules.unsupported.clone().filter(|_| !rules.has_valid)
            }
            Err(refusal) => Some(refusal),
        };
        let former = old.iter().copied().find(|entry| entry["parentRef"] == *given);
        let mut conditions = Conditions::after(former, route.metadata(), input.now);
        conditions.unless("Accepted", refusal.as_ref());
        conditions.unless("ResolvedRefs", rules.unresolved.as_ref());
        conditions.only_with("PartiallyInvalid", rules.unsupported.as_ref().filter(|_| refusal.is_none()));
        new.push(json!({ "parentRef": given, "controllerName": CONTROLLER, "conditions": conditions.list }));
    }
    // The order does not count, because another controller may prefer its own.
    if new.len() != old.len() || !new.iter().all(|entry| old.contains(&entry)) {
        new.extend(foreign.into_iter().cloned());
        plan.report.status(route, route.status(), json!({ "parents": new }));
    }
}

fn choose<'l, 'a>(
    route: &impl AnyRoute,
    parent: &Reference,
    listeners: &'l mut [Listener<'a>],
) -> Result<Vec<&'l mut Listener<'a>>, Fault> {
    let mut chosen: Vec<_> = listeners.iter_mut().collect();
    let mut narrow = |keeps: &dyn Fn(&Listener) -> bool, reason, message: &str| {
        chosen.retain(|listener| keeps(listener));
        if chosen.is_empty() { Err(fault(reason, message)) } else { Ok(()) }
    };
    let is_named = |listener: &Listener| {
        parent.section_name.as_ref().is_none_or(|name| *name == listener.spec.name)
            && parent.port.is_none_or(|port| port == listener.spec.port)
    };
    narrow(&is_named, "NoMatchingParent", "no listener has this sectionName and port")?;
    narrow(&|it| it.allows(route), "NotAllowedByListeners", "see allowedRoutes of the Gateway's listeners")?;
    narrow(
        &|it| !hosts(route, it).is_empty(),
        "NoMatchingListenerHostname",
        "no listener serves its hostnames",
    )?;
    Ok(chosen)
}

/// The route's own patterns, which decide its precedence. The listener's hostname narrows them when a request arrives.
fn hosts<'r>(route: &'r impl AnyRoute, listener: &'r Listener) -> Vec<&'r str> {
    if route.spec().hostnames.is_empty() {
        return vec![&listener.spec.hostname];
    }
    route
        .spec()
        .hostnames
        .iter()
        .map(String::as_str)
        .filter(|name| host::intersect(name, &listener.spec.hostname))
        .collect()
}

fn attach<R: AnyRoute>(route: &R, rules: &Rules, listener: &mut Listener, table: &mut Table) {
    if rules.has_valid {
        listener.attached.insert((R::KIND, ObjectKey::of(route)));
    }
    let Some(by_host) = listener.routes(table) else { return };
    for host in hosts(route, listener) {
        let routes = by_host.entry(host.to_owned()).or_default();
        rules.routes.iter().for_each(|new| table::insert(routes, new.clone()));
    }
}
