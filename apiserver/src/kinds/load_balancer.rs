//! The fields that only Services of type LoadBalancer have.

use ipnet::IpNet;
use serde_json::{Value, json};

use super::check::Errors;
use super::cursor::judge;
use super::names;
use super::walk::{child, keep, remove, set};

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
            let detail = "may only be used when `type` is 'LoadBalancer'";
            spec.forbid_all(&["loadBalancerClass", "loadBalancerSourceRanges"], detail);
        }
        spec.at("loadBalancerClass").if_set(|class| class.name(names::qualified));
        for range in spec.at("loadBalancerSourceRanges").items() {
            if range.text().trim().parse::<IpNet>().is_err() {
                range.invalid("must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)");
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
    })
}

fn is_balanced(service: &Value) -> bool {
    service["spec"]["type"] == "LoadBalancer"
}

fn has_health_check(service: &Value) -> bool {
    is_balanced(service) && service["spec"]["externalTrafficPolicy"] == "Local"
}
