//! At no revision do two nodes have the same pod network, or two Services the same load balancer address.

use balsa_chaos_engine::properties::Check;

use super::require;
use crate::sim::controllers::history::{History, name};

pub fn check(history: &History, check: &mut Check) {
    history.replay(|write, before| {
        let field = match write.kind() {
            "Node" => "/spec/podCIDR",
            "Service" => "/status/loadBalancer/ingress/0/ip",
            _ => return,
        };
        let Some(address) = write.object.pointer(field) else { return };
        for other in before.of(write.kind()).filter(|other| name(other) != name(&write.object)) {
            require(check, other.pointer(field) != Some(address), || {
                format!("{write} with {address}, which {} has", name(other))
            });
        }
    });
}
