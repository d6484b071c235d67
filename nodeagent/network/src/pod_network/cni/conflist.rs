//! The network configuration that the container runtime hands to the CNI plugins.

use std::path::Path;

use ipnet::IpNet;
use serde_json::{Value, json};

pub const BRIDGE: &str = "balsa0";
pub const NETWORK_NAME: &str = "balsa";
pub const FILE_NAME: &str = "10-balsa.conflist";
/// Understood by every plugin set since 0.8; ours uses nothing newer.
const CNI_VERSION: &str = "0.4.0";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wiring {
    Bridge,
    PointToPoint,
}

pub fn text(wiring: Wiring, ranges: &[IpNet], mtu: u32, state_directory: &Path) -> String {
    let default_route =
        |range: &IpNet| json!({"dst": if range.addr().is_ipv4() { "0.0.0.0/0" } else { "::/0" }});
    let ipam = json!({
        "type": "host-local",
        "dataDir": state_directory,
        "ranges": ranges.iter().map(|range| json!([{"subnet": range}])).collect::<Value>(),
        "routes": ranges.iter().map(default_route).collect::<Value>(),
    });
    let wire = match wiring {
        Wiring::Bridge => json!({
            "type": "bridge", "bridge": BRIDGE, "isGateway": true, "mtu": mtu,
            "hairpinMode": true, "ipMasq": false, "forceAddress": true, "ipam": ipam,
        }),
        Wiring::PointToPoint => json!({"type": "ptp", "mtu": mtu, "ipMasq": false, "ipam": ipam}),
    };
    let portmap = json!({"type": "portmap", "capabilities": {"portMappings": true}, "snat": true});
    let list: Value = json!({"cniVersion": CNI_VERSION, "name": NETWORK_NAME, "plugins": [wire, portmap]});
    format!("{list:#}\n")
}
