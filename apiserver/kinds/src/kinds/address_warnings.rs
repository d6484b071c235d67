//! Warnings about addresses and ranges that are valid, but not spelled in their standard form.

use std::net::IpAddr;

use super::address::{parse_ip, parse_range};
use super::cursor::Cursor;

/// Labels of Endpoints and EndpointSlices. Controllers copy the addresses, so a warning would reach no user.
const COPIED: [(&str, &str); 3] = [
    ("endpoints.kubernetes.io/managed-by", "endpoint-controller"),
    ("endpointslice.kubernetes.io/managed-by", "endpointslice-controller.k8s.io"),
    ("endpointslice.kubernetes.io/managed-by", "endpointslicemirroring-controller.k8s.io"),
];

/// Covers a write of the object itself. Pod specs call [`ip`] themselves.
pub(super) fn of_object(plural: &str, object: Cursor) {
    let spec = object.at("spec");
    let is_copied =
        || COPIED.iter().any(|(label, manager)| object.value["metadata"]["labels"][label] == *manager);
    match plural {
        "services" => {
            spec.at("externalIPs").items().for_each(ip);
            ip(spec.at("loadBalancerIP"));
            spec.at("loadBalancerSourceRanges").items().for_each(cidr);
        }
        "nodes" => spec.at("podCIDRs").items().for_each(cidr),
        "endpoints" if !is_copied() => object.at("subsets").items().for_each(|subset| {
            listed(subset.at("addresses"));
            listed(subset.at("notReadyAddresses"));
        }),
        "endpointslices" if !is_copied() => {
            object.at("endpoints").items().for_each(|endpoint| endpoint.at("addresses").items().for_each(ip));
        }
        "networkpolicies" => {
            spec.at("ingress").items().for_each(|rule| rule.at("from").items().for_each(peer));
            spec.at("egress").items().for_each(|rule| rule.at("to").items().for_each(peer));
        }
        _ => {}
    }
}

pub(super) fn of_status(plural: &str, status: Cursor) {
    match plural {
        "pods" => {
            listed(status.at("podIPs"));
            listed(status.at("hostIPs"));
        }
        "services" | "ingresses" => {
            status.at("loadBalancer.ingress").items().for_each(|entry| ip(entry.holding(&entry.value["ip"])));
        }
        _ => {}
    }
}

/// Takes a list of objects with a member `ip`.
pub(super) fn listed(list: Cursor) {
    list.items().for_each(|entry| ip(entry.at("ip")));
}

pub(super) fn ip(field: Cursor) {
    let text = field.text();
    let Some(address) = parse_ip(text) else { return };
    if text.parse() != Ok(address) {
        field.warn(&format!("non-standard IP address {text:?} is invalid: use \"{address}\""));
    } else if address.is_ipv6() && address.to_string() != text {
        field.warn(&format!("IPv6 address {text:?} should be in RFC 5952 canonical format (\"{address}\")"));
    }
}

fn peer(peer: Cursor) {
    cidr(peer.at("ipBlock.cidr"));
    peer.at("ipBlock.except").items().for_each(cidr);
}

fn cidr(field: Cursor) {
    let text = field.text();
    let Some(range) = parse_range(text) else { return };
    let (address, network) = (range.addr(), range.trunc());
    if network != range {
        let single = format!("{address}/{}", range.max_prefix_len());
        field.warn(&format!(
            "CIDR value {text:?} is ambiguous in this context (should be \"{network}\" or {single:?}?)"
        ));
    } else if let IpAddr::V4(mapped) = address.to_canonical()
        && address.is_ipv6()
    {
        let length = range.prefix_len().saturating_sub(96);
        field.warn(&format!("non-standard CIDR value {text:?} is invalid: use \"{mapped}/{length}\""));
    } else if address.is_ipv6() && range.to_string() != text {
        field.warn(&format!("IPv6 CIDR value {text:?} should be in RFC 5952 canonical format (\"{range}\")"));
    }
}
