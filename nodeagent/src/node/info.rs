//! What does not change while the agent runs: names, addresses, versions.

use std::net::{IpAddr, Ipv6Addr, UdpSocket};
use std::path::Path;

use k8s_openapi::api::core::v1::{NodeAddress, NodeSystemInfo};

use crate::runtime::archive::architecture;

/// The API level that this agent speaks, as semantic version with our mark as build metadata.
pub const KUBELET_VERSION: &str = concat!("v1.37.0+balsa.", env!("CARGO_PKG_VERSION"));

/// The wildcard address, and a documentation address that only the default route covers.
const IPV4_ROUTE: (&str, &str) = ("0.0.0.0:0", "192.0.2.1:9");
const IPV6_ROUTE: (&str, &str) = ("[::]:0", "[2001:db8::1]:9");

/// The kernel's host name, in lower case as node names are.
#[expect(clippy::disallowed_methods, reason = "it runs at start-up")]
pub fn hostname() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let name = name.trim().to_lowercase();
    if name.is_empty() || name == "(none)" { "localhost".to_owned() } else { name }
}

/// The address that this host uses towards others: that of the default route; loopback on a host without one.
pub fn default_address() -> IpAddr {
    routed_address([IPV4_ROUTE, IPV6_ROUTE])
}

/// Connecting a datagram socket sends nothing; it makes the kernel choose a route.
fn routed_address(routes: [(&str, &str); 2]) -> IpAddr {
    let source = |(any, far): (&str, &str)| {
        let socket = UdpSocket::bind(any).ok()?;
        socket.connect(far).ok()?;
        let address = socket.local_addr().ok()?.ip();
        (!matches!(address, IpAddr::V6(v6) if v6.is_unicast_link_local())).then_some(address)
    };
    routes.into_iter().find_map(source).unwrap_or(IpAddr::from([127, 0, 0, 1]))
}

/// Checks `--node-ip`. `0.0.0.0` or `::` alone asks for the default address, and prefers that family.
pub(crate) fn chosen_addresses(given: &[IpAddr]) -> Result<Vec<IpAddr>, &'static str> {
    match given {
        [IpAddr::V6(Ipv6Addr::UNSPECIFIED)] => Ok(vec![routed_address([IPV6_ROUTE, IPV4_ROUTE])]),
        [only] if only.is_unspecified() => Ok(vec![default_address()]),
        [_] => Ok(given.to_vec()),
        [one, other] if one.is_ipv6() != other.is_ipv6() && !given.iter().any(IpAddr::is_unspecified) => {
            Ok(given.to_vec())
        }
        _ => Err("give one address of this machine, or one IPv4 and one IPv6 address"),
    }
}

/// In stock, 0.0.0.0 covers IPv6 too.
pub(crate) fn listening_address(given: IpAddr, node_ips: &[IpAddr]) -> IpAddr {
    if given.is_unspecified() && node_ips.iter().any(IpAddr::is_ipv6) {
        Ipv6Addr::UNSPECIFIED.into()
    } else {
        given
    }
}

pub fn addresses(ips: &[IpAddr], hostname: &str) -> Vec<NodeAddress> {
    let address = |type_: &str, address: String| NodeAddress { type_: type_.to_owned(), address };
    let internal = ips.iter().map(|ip| address("InternalIP", ip.to_string()));
    internal.chain([address("Hostname", hostname.to_owned())]).collect()
}

#[expect(clippy::disallowed_methods, reason = "it runs at start-up")]
pub fn system(container_runtime_version: &str) -> NodeSystemInfo {
    let line = |path: &str| {
        let text = std::fs::read_to_string(path).unwrap_or_default();
        text.lines().next().unwrap_or_default().trim().to_owned()
    };
    NodeSystemInfo {
        running_in_user_namespace: Some(
            line("/proc/self/uid_map")
                .split_whitespace()
                .nth(2)
                .is_some_and(|ids| ids.parse() != Ok(u32::MAX)),
        ),
        architecture: architecture().to_owned(),
        boot_id: line("/proc/sys/kernel/random/boot_id"),
        container_runtime_version: container_runtime_version.to_owned(),
        kernel_version: line("/proc/sys/kernel/osrelease"),
        kubelet_version: KUBELET_VERSION.to_owned(),
        kube_proxy_version: String::new(),
        machine_id: line("/etc/machine-id"),
        operating_system: "linux".to_owned(),
        os_image: os_image(Path::new("/etc/os-release")),
        system_uuid: line("/sys/class/dmi/id/product_uuid"),
        swap: None,
    }
}

#[expect(clippy::disallowed_methods, reason = "it runs at start-up")]
fn os_image(path: &Path) -> String {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let pretty = text.lines().find_map(|line| line.strip_prefix("PRETTY_NAME="));
    pretty.unwrap_or("Linux").trim_matches('"').to_owned()
}
