//! Checks that a node of a cluster with IPv6 can use each of the cluster's address families.

use balsa_network::dual_stack::OfFamily;

use super::{Check, Findings, Settings};

/// The bridge of the pods inherits it. The file is missing if the kernel has no IPv6.
const DISABLED: &str = "/proc/sys/net/ipv6/conf/default/disable_ipv6";

pub fn check(Settings { state, .. }: &Settings, findings: &mut Findings) {
    if !state.cluster.has_ipv6() {
        return;
    }
    if !std::fs::read_to_string(DISABLED).is_ok_and(|value| value.trim() == "0") {
        let text = "the cluster uses IPv6, which is off here: set net.ipv6.conf.all.disable_ipv6=0, and boot without ipv6.disable=1";
        findings.error(Check::Modules, text);
    }
    for range in state.cluster.pod_range.iter().filter(|range| state.place.addresses().like(*range).is_none())
    {
        findings.warning(format!(
            "this machine has no {0} address, so other machines may not reach its pods over {0}: give both addresses with --node-ip",
            range.family()
        ));
    }
}
