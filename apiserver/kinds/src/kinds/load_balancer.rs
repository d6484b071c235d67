//! The fields that only Services of type LoadBalancer have.

use balsa_machinery::names;
use serde_json::{Value, json};

use super::address;
use super::cursor::{Cursor, judge, judge_change};
use crate::check::{Errors, IMMUTABLE};
use crate::walk::{child, each_mut, keep, remove, set, set_absent, text};

const RANGES_ANNOTATION: &str = "service.beta.kubernetes.io/load-balancer-source-ranges";
const ONLY_BALANCED: &str = "may only be used when `type` is 'LoadBalancer'";

const HEALTH_PORT: &str = "healthCheckNodePort";

/// The health check port stays while it is needed. Fields that lose their use go, unless the client changes them.
pub(super) fn prepare_update(new: &mut Value, old: &Value) {
    let (is_balanced, has_health_check) = (is_balanced(new), has_health_check(new));
    let (spec, before) = (child(new, "spec"), &old["spec"]);
    if has_health_check && spec[HEALTH_PORT].is_null() {
        keep(spec, before, HEALTH_PORT);
    }
    for (field, is_used) in [
        (HEALTH_PORT, has_health_check),
        ("loadBalancerClass", is_balanced),
        ("allocateLoadBalancerNodePorts", is_balanced),
    ] {
        if !is_used && spec[field] == before[field] {
            remove(spec, field);
        }
    }
    if !is_balanced {
        set(child(new, "status"), "loadBalancer", json!({}));
    }
}

pub(super) fn validate(service: &Value) -> Errors {
    judge(service, |service| {
        let spec = service.at("spec");
        if !is_balanced(service.value) {
            spec.forbid_all(&["loadBalancerClass", "allocateLoadBalancerNodePorts"], ONLY_BALANCED);
        } else {
            spec.at("loadBalancerClass").if_set(|class| class.name(names::qualified));
        }

        source_ranges(service);
        match spec.get(HEALTH_PORT) {
            Some(port) if has_health_check(service.value) => port.port(),
            Some(port) => port.invalid(
                "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'",
            ),
            None => {}
        }
    })
}

/// The field takes the place of the older annotation.
fn source_ranges(service: Cursor) {
    let ranges = service
        .at("spec.LoadBalancerSourceRanges")
        .holding(&service.value["spec"]["loadBalancerSourceRanges"]);
    let annotations = service.at("metadata.annotations");
    let given = if ranges.is_empty() { annotations.key(RANGES_ANNOTATION) } else { ranges };
    if given.is_set() && !is_balanced(service.value) {
        given.forbidden(ONLY_BALANCED);
    }
    given.items().for_each(|range| range.name_as(range.text().trim(), address::cidr));
    if !given.text().trim().is_empty() {
        given.text().split(',').for_each(|range| given.name_as(range.trim(), address::cidr));
    }
}

pub(super) fn default_status(service: &mut Value) {
    if !is_balanced(service) {
        return;
    }
    each_mut(service, "status.loadBalancer.ingress[]", &mut |entry| {
        if !text(entry, "/ip").is_empty() {
            set_absent(entry, "ipMode", "VIP");
        }
    });
}

pub(super) fn validate_status(new: &Value, old: &Value) -> Errors {
    judge_change(new, old, |service, _| {
        let ingress = service.at("status.loadBalancer.ingress");
        if !ingress.is_empty() && !is_balanced(service.value) {
            return ingress.forbidden("may only be used when `spec.type` is 'LoadBalancer'");
        }
        for entry in ingress.items() {
            address::load_balancer_ingress(entry);
            if entry.at("ip").is_empty() {
                entry.forbid_all(&["ipMode"], "may not be specified when `ip` is not set");
            } else if let Some(mode) = entry.get("ipMode") {
                mode.one_of(&["Proxy", "VIP"]);
            } else {
                entry.at("ipMode").missing("must be specified when `ip` is set");
            }
        }
    })
}

pub(super) fn validate_update(new: &Value, old: &Value) -> Errors {
    judge(new, |service| {
        let class = service.at("spec.loadBalancerClass");
        if is_balanced(new) && is_balanced(old) && *class.value != old["spec"]["loadBalancerClass"] {
            class.invalid("may not change once set");
        }
        let (port, before) = (&new["spec"][HEALTH_PORT], &old["spec"][HEALTH_PORT]);
        if has_health_check(new) && has_health_check(old) && !before.is_null() && port != before {
            service.at("spec").at(HEALTH_PORT).forbidden(IMMUTABLE);
        }
    })
}

fn is_balanced(service: &Value) -> bool {
    service["spec"]["type"] == "LoadBalancer"
}

pub fn has_health_check(service: &Value) -> bool {
    is_balanced(service) && service["spec"]["externalTrafficPolicy"] == "Local"
}
