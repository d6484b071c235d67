//! Finds the TCP ports that LoadBalancer Services have on this machine's own address.
//!
//! The node gives such a port to any program that binds it. One new Ingress would otherwise take 80 and 443 from an installed
//! ingress controller.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use balsa_client::ObjectKey;
use k8s_openapi::api::core::v1::Service;

/// Returns each port with the cause for which it cannot be opened.
pub fn of(services: &[Arc<Service>], own: &[IpAddr]) -> BTreeMap<u16, String> {
    let mut ports = BTreeMap::new();
    for service in services.iter().filter(|service| has_ports(service, own)) {
        let all = service.spec.iter().flat_map(|spec| spec.ports.iter().flatten());
        let tcp = all.filter(|port| port.protocol.as_deref().is_none_or(|protocol| protocol == "TCP"));
        let key = ObjectKey::of(&**service);
        let cause = format!(
            "belongs to the LoadBalancer Service {key}: use that controller's class, or delete the Service"
        );
        ports.extend(tcp.filter_map(|port| Some((u16::try_from(port.port).ok()?, cause.clone()))));
    }
    ports
}

/// A Service also keeps its ports while it has no address because its pod or its node restarts.
fn has_ports(service: &Service, own: &[IpAddr]) -> bool {
    let Some(status) = &service.status else { return false };
    let mut conditions = status.conditions.iter().flatten();
    let Some(condition) = conditions.find(|one| one.type_ == "NodeLoadBalancer") else { return false };
    let entries = status.load_balancer.iter().flat_map(|balancer| balancer.ingress.iter().flatten());
    let mut listed = entries.filter_map(|entry| entry.ip.as_ref()?.parse::<IpAddr>().ok());
    ["NoReadyPod", "NoNode"].contains(&condition.reason.as_str()) || listed.any(|one| own.contains(&one))
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn a_service_has_its_tcp_ports_unless_it_was_refused_here() {
        for (reason, address, expected) in [
            ("Ensured", "192.0.2.1", &[80][..]),
            ("NoReadyPod", "", &[80]),
            ("PortInUse", "192.0.2.2", &[]),
            ("PortInUse", "", &[]),
        ] {
            let condition = json!({ "type": "NodeLoadBalancer", "reason": reason, "lastTransitionTime": "2026-01-01T00:00:00Z" });
            let service = json!({
                "spec": { "ports": [{ "port": 80 }, { "port": 443, "protocol": "UDP" }] },
                "status": { "conditions": [condition], "loadBalancer": { "ingress": [{ "ip": address }] } },
            });
            let ports = of(&[Arc::new(from_value(service).unwrap())], &["192.0.2.1".parse().unwrap()]);
            assert_eq!(ports.into_keys().collect::<Vec<_>>(), expected, "{reason} {address}");
        }
    }
}
