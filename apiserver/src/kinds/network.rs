//! Networking: Endpoints, EndpointSlice, NetworkPolicy, IPAddress, ServiceCIDR.

use std::net::IpAddr;

use ipnet::IpNet;
use serde_json::Value;

use super::bounds::{ENDPOINT_ADDRESSES, SLICE_ENDPOINTS, SLICE_PORTS};
use super::check::{self, Errors, all_immutable, immutable, named, one_of, port, required, value_named};
use super::cursor::{Cursor, judge, judge_at};
use super::default_rules::{Constant::*, Rule, fill};
use super::walk::{each, items, join, text};
use super::{Hooks, names, selector};
use crate::error::{FieldError, FieldErrorKind};

pub(super) const ADDRESS: &str = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
const CIDR: &str = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
const PROTOCOLS: &[&str] = &["SCTP", "TCP", "UDP"];

pub(super) const ENDPOINTS: Hooks = Hooks {
    default: |endpoints| fill(endpoints, &[Rule("subsets[].ports[]", "protocol", Text("TCP"))]),
    validate: validate_endpoints,
    ..Hooks::NONE
};
pub(super) const ENDPOINT_SLICE: Hooks = Hooks {
    default: |slice| {
        fill(slice, &[Rule("ports[]", "name", Text("")), Rule("ports[]", "protocol", Text("TCP"))]);
    },
    validate: validate_slice,
    validate_update: |new, old| {
        let mut errors = Vec::new();
        immutable(new, old, "/addressType", &mut errors);
        errors
    },
    ..Hooks::NONE
};
pub(super) const NETWORK_POLICY: Hooks =
    Hooks { default: default_network_policy, validate: validate_network_policy, ..Hooks::NONE };
pub(super) const IP_ADDRESS: Hooks = Hooks {
    validate: |address| judge(address, |address| parent(address.at("spec.parentRef"))),
    validate_update: |new, old| all_immutable(new, old, &["/spec/parentRef"]),
    name: |name| names::complain_if(name.parse::<IpAddr>().is_err(), ADDRESS),
    ..Hooks::NONE
};
pub(super) const SERVICE_CIDR: Hooks = Hooks {
    validate: |object| judge(object, |object| service_ranges(object.at("spec.cidrs"))),
    validate_update: |new, old| {
        judge(new, |new| kept_ranges(new.at("spec.cidrs"), items(old, "/spec/cidrs")))
    },
    ..Hooks::NONE
};

fn parent(parent: Cursor) {
    if !parent.is_set() {
        return parent.missing("");
    }
    parent.at("group").optional_name(names::dns_subdomain);
    parent.at("resource").required_name(names::path_segment);
    parent.at("name").required_name(names::path_segment);
    parent.at("namespace").optional_name(names::path_segment);
}

fn service_ranges(ranges: Cursor) {
    ranges.required_because("at least one CIDR required");
    if ranges.len() > 2 {
        return ranges.invalid("may only hold up to 2 values");
    }
    if !has_distinct_families(ranges) {
        ranges.invalid(
            "may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/64",
        );
    }
}

/// A range of the other family may be added.
fn kept_ranges(ranges: Cursor, before: &[Value]) {
    if ranges.len() < before.len() {
        return ranges.invalid(check::IMMUTABLE);
    }
    ranges.items().zip(before).for_each(|(range, before)| range.unchanged(before));
}

/// Checks each range of a list, and tells whether there is at most one of IPv4 and one of IPv6.
pub(super) fn has_distinct_families(ranges: Cursor) -> bool {
    let (v4, v6): (Vec<_>, Vec<_>) =
        ranges.items().filter_map(cidr).partition(|range| range.addr().is_ipv4());
    v4.len() <= 1 && v6.len() <= 1
}

fn cidr(range: Cursor) -> Option<IpNet> {
    range.text().parse().inspect_err(|_| range.invalid(CIDR)).ok()
}

/// A reachable address of a pod or of something outside; never this host's own or a link's.
fn endpoint_address(address: &str, path: &str, errors: &mut Errors) {
    let Ok(ip) = address.parse::<IpAddr>() else {
        return errors.push(FieldError::invalid(path, address, ADDRESS));
    };
    let link_local = match ip {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => (ip.segments()[0] & 0xffc0) == 0xfe80,
    };
    let link_multicast = match ip {
        IpAddr::V4(ip) => ip.octets()[..3] == [224, 0, 0],
        IpAddr::V6(ip) => (ip.segments()[0] & 0xff0f) == 0xff02,
    };
    let why = if ip.is_unspecified() {
        Some(format!("may not be unspecified ({address})"))
    } else if ip.is_loopback() {
        Some("may not be in the loopback range (127.0.0.0/8, ::1/128)".to_owned())
    } else if link_local {
        Some("may not be in the link-local range (169.254.0.0/16, fe80::/10)".to_owned())
    } else if link_multicast {
        Some("may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)".to_owned())
    } else {
        None
    };
    errors.extend(why.map(|why| FieldError::invalid(path, address, why)));
}

fn validate_endpoints(endpoints: &Value) -> Errors {
    let mut errors = Vec::new();
    for (index, subset) in items(endpoints, "/subsets").iter().enumerate() {
        let path = format!("subsets[{index}]");
        if items(subset, "/addresses").is_empty() && items(subset, "/notReadyAddresses").is_empty() {
            errors.push(FieldError::required(&path, "must specify `addresses` or `notReadyAddresses`"));
        }
        for list in ["addresses", "notReadyAddresses"] {
            for (index, address) in items(subset, &format!("/{list}")).iter().enumerate() {
                endpoint_address(text(address, "/ip"), &format!("{path}.{list}[{index}].ip"), &mut errors);
            }
        }
        let ports = items(subset, "/ports");
        for (index, entry) in ports.iter().enumerate() {
            endpoint_port(entry, &format!("{path}.ports[{index}]"), ports.len() > 1, &mut errors);
        }
    }
    errors
}

fn endpoint_port(entry: &Value, path: &str, needs_name: bool, errors: &mut Errors) {
    let name = text(entry, "/name");
    if name.is_empty() && needs_name {
        errors.push(FieldError::required(join(path, "name"), ""));
    } else if !name.is_empty() {
        value_named(name, &join(path, "name"), names::dns_label, errors);
    }
    port(entry, path, "port", errors);
    one_of(entry, path, "protocol", PROTOCOLS, errors);
}

fn validate_slice(slice: &Value) -> Errors {
    let mut errors = Vec::new();
    if required(slice, "", "addressType", &mut errors) {
        one_of(slice, "", "addressType", &["FQDN", "IPv4", "IPv6"], &mut errors);
    }
    let kind = text(slice, "/addressType");
    let endpoints = items(slice, "/endpoints");
    too_many(endpoints.len(), SLICE_ENDPOINTS, "endpoints", &mut errors);
    for (index, endpoint) in endpoints.iter().enumerate() {
        let path = format!("endpoints[{index}].addresses");
        let addresses = items(endpoint, "/addresses");
        if addresses.is_empty() {
            errors.push(FieldError::required(&path, "must contain at least 1 address"));
        }
        too_many(addresses.len(), ENDPOINT_ADDRESSES, &path, &mut errors);
        for (index, address) in addresses.iter().filter_map(Value::as_str).enumerate() {
            slice_address(address, kind, &format!("{path}[{index}]"), &mut errors);
        }
    }
    let ports = items(slice, "/ports");
    too_many(ports.len(), SLICE_PORTS, "ports", &mut errors);
    for (index, entry) in ports.iter().enumerate() {
        let path = format!("ports[{index}]");
        if !text(entry, "/name").is_empty() {
            named(entry, &path, "name", names::dns_label, &mut errors);
        }
        one_of(entry, &path, "protocol", PROTOCOLS, &mut errors);
        port(entry, &path, "port", &mut errors);
    }
    errors.extend(judge(slice, |slice| {
        slice.at("ports").unique("name");
        for endpoint in slice.at("endpoints").items() {
            endpoint.at("nodeName").optional_name(names::dns_subdomain);
            endpoint.at("hostname").optional_name(names::dns_label);
        }
    }));
    errors
}

fn slice_address(address: &str, kind: &str, path: &str, errors: &mut Errors) {
    match (kind, address.parse::<IpAddr>()) {
        ("IPv4", Ok(IpAddr::V4(_))) | ("IPv6", Ok(IpAddr::V6(_))) => endpoint_address(address, path, errors),
        ("IPv4", _) => errors.push(FieldError::invalid(path, address, "must be an IPv4 address")),
        ("IPv6", _) => errors.push(FieldError::invalid(path, address, "must be an IPv6 address")),
        _ => value_named(address, path, names::dns_subdomain, errors),
    }
}

fn too_many(count: usize, limit: usize, path: &str, errors: &mut Errors) {
    if count > limit {
        errors.push(FieldError {
            kind: FieldErrorKind::TooMany,
            field: path.to_owned(),
            bad_value: Some(Value::from(count)),
            detail: format!("must have at most {limit} items"),
        });
    }
}

/// Ingress is always meant; egress only if there are egress rules.
fn default_network_policy(policy: &mut Value) {
    let egress = !items(policy, "/spec/egress").is_empty();
    let types: &'static [&'static str] = if egress { &["Ingress", "Egress"] } else { &["Ingress"] };
    fill(
        policy,
        &[
            Rule("spec", "policyTypes", Texts(types)),
            Rule("spec", "podSelector", Object),
            Rule("spec.ingress[].ports[]", "protocol", Text("TCP")),
            Rule("spec.egress[].ports[]", "protocol", Text("TCP")),
        ],
    );
}

fn validate_network_policy(policy: &Value) -> Errors {
    let mut errors = Vec::new();
    if let Some(pods) = policy.pointer("/spec/podSelector") {
        selector::validate(pods, "spec.podSelector", &mut errors);
    }
    for peers in ["spec.ingress[].from[]", "spec.egress[].to[]"] {
        each(policy, peers, &mut |path, peer| validate_peer(peer, path, &mut errors));
    }
    for ports in ["spec.ingress[].ports[]", "spec.egress[].ports[]"] {
        each(policy, ports, &mut |path, entry| {
            one_of(entry, path, "protocol", PROTOCOLS, &mut errors);
            if entry.get("port").is_some() {
                check::port_or_name(entry, path, "port", &mut errors);
            }
            errors.extend(judge_at(entry, path, end_port));
        });
    }
    for (index, kind) in items(policy, "/spec/policyTypes").iter().filter_map(Value::as_str).enumerate() {
        if !matches!(kind, "Ingress" | "Egress") {
            let path = format!("spec.policyTypes[{index}]");
            errors.push(FieldError::not_supported(path, kind, &["Ingress", "Egress"]));
        }
    }
    errors
}

fn validate_peer(peer: &Value, path: &str, errors: &mut Errors) {
    let selectors =
        ["podSelector", "namespaceSelector"].iter().filter(|field| peer.get(**field).is_some()).count();
    match peer.get("ipBlock") {
        Some(_) if selectors > 0 => {
            errors.push(FieldError::forbidden(path, "may not specify both ipBlock and another peer"));
        }
        Some(block) => errors.extend(judge_at(block, &join(path, "ipBlock"), ip_block)),
        None if selectors == 0 => errors.push(FieldError::required(path, "must specify a peer")),
        None => {}
    }
    for field in ["podSelector", "namespaceSelector"] {
        if let Some(labels) = peer.get(field) {
            selector::validate(labels, &join(path, field), errors);
        }
    }
}

fn ip_block(block: Cursor) {
    let Some(whole) = Some(block.at("cidr")).filter(Cursor::required).and_then(cidr) else { return };
    for except in block.at("except").items() {
        if cidr(except).is_some_and(|part| !whole.contains(&part) || part.prefix_len() == whole.prefix_len())
        {
            except.invalid("must be a strict subset of `cidr`");
        }
    }
}

fn end_port(entry: Cursor) {
    let (first, Some(last)) = (entry.at("port"), entry.get("endPort")) else { return };
    match first.value {
        Value::Null => last.invalid("may not be specified when `port` is not specified"),
        Value::String(_) => last.invalid("may not be specified when `port` is non-numeric"),
        _ if last.int() < first.int() => {
            last.invalid_as(first.int(), "must be greater than or equal to `port`")
        }
        _ => last.within(1, 65535),
    }
}
