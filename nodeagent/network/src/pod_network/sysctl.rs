//! Kernel switches that pod networking needs. Their files are in memory, so using them does not block.

#![expect(clippy::disallowed_methods, reason = "its files belong to the kernel and are in memory")]

use std::path::Path;

use super::Error;

const IP_FORWARD: &str = "/proc/sys/net/ipv4/ip_forward";
pub const BRIDGE_NETFILTER: &str = "/proc/sys/net/bridge/bridge-nf-call-iptables";
/// Also needed without IPv6 ranges: network policies must see link-local traffic.
const BRIDGE_NETFILTER_IPV6: &str = "/proc/sys/net/bridge/bridge-nf-call-ip6tables";
const IPV6_INTERFACES: &str = "/proc/sys/net/ipv6/conf";

/// Forwarding must be on; bridged packets must pass netfilter where the kernel can do that at all.
pub fn ensure() -> Result<(), Error> {
    set(Path::new(IP_FORWARD), "1")?;
    let bridge = [BRIDGE_NETFILTER, BRIDGE_NETFILTER_IPV6].map(Path::new);
    bridge.into_iter().filter(|path| path.exists()).try_for_each(|path| set(path, "1"))
}

pub fn has_ipv6() -> bool {
    Path::new(IPV6_INTERFACES).exists()
}

/// With forwarding, an interface whose `accept_ra` is 1 loses the routes of router advertisements; 2 keeps them.
/// Interfaces that lead to pods are left out, and so are later ones: a pod must not become the node's router.
pub fn forward_ipv6() -> Result<(), Error> {
    let forwarding = Path::new(IPV6_INTERFACES).join("all/forwarding");
    if is(&forwarding, "1") {
        return Ok(());
    }
    for entry in std::fs::read_dir(IPV6_INTERFACES).into_iter().flatten().flatten() {
        let (name, accept) =
            (entry.file_name().to_string_lossy().into_owned(), entry.path().join("accept_ra"));
        let is_left_out = ["all", "default", "lo"].contains(&name.as_str())
            || name.starts_with("balsa")
            || name.starts_with("veth");
        if !is_left_out && is(&accept, "1") && is(&entry.path().join("forwarding"), "0") {
            set(&accept, "2")?;
        }
    }
    set(&forwarding, "1")
}

pub fn skip_duplicate_address_detection(interface: &str) -> Result<(), Error> {
    set(&Path::new(IPV6_INTERFACES).join(interface).join("accept_dad"), "0")
}

fn is(path: &Path, value: &str) -> bool {
    std::fs::read_to_string(path).is_ok_and(|text| text.trim() == value)
}

/// Writes only if needed: in a container the file may be read-only and already right.
fn set(path: &Path, value: &str) -> Result<(), Error> {
    if is(path, value) {
        return Ok(());
    }
    std::fs::write(path, value).map_err(|source| Error::Sysctl { path: path.to_owned(), source })
}
