//! Networking: NetworkPolicy, IPAddress, ServiceCIDR.

use balsa_machinery::names;
use serde_json::Value;

use super::cursor::{Cursor, judge};
use super::default_rules::Constant::*;
use super::default_rules::{Rule, fill};
use super::{Hooks, address, lifecycle, selector};
use crate::check::{self, all_immutable};
use crate::walk::items;

pub(super) const PROTOCOLS: &[&str] = &["SCTP", "TCP", "UDP"];

pub(super) const NETWORK_POLICY: Hooks = Hooks {
    default: default_network_policy,
    validate: |policy| judge(policy, |policy| network_policy(policy.at("spec"))),
    ..Hooks::NONE
};
pub(super) const IP_ADDRESS: Hooks = Hooks {
    validate: |address| judge(address, |address| parent(address.at("spec.parentRef"))),
    validate_update: |new, old| all_immutable(new, old, &["/spec/parentRef"]),
    name: address::canonical_ip,
    ..Hooks::NONE
};
pub(super) const SERVICE_CIDR: Hooks = Hooks {
    prepare_status: lifecycle::keep_metadata,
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
    ranges.items().for_each(|range| range.name(address::canonical_cidr));
    let parsed = ranges.items().filter_map(|range| address::parse_range(range.text()));
    if !address::are_distinct_families(parsed.map(|range| range.addr().to_canonical())) {
        ranges.invalid(
            "may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/64",
        );
    }
}

/// A range of the other family may be added.
fn kept_ranges(ranges: Cursor, before: &[Value]) {
    match (before.len(), ranges.len()) {
        (1, 2) => service_ranges(ranges),
        (was, is) if was != is => return ranges.invalid(check::IMMUTABLE),
        _ => {}
    }
    ranges.items().zip(before).for_each(|(range, before)| range.unchanged(before));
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

fn network_policy(spec: Cursor) {
    spec.at("podSelector").check(selector::validate);
    for (direction, peers) in [("ingress", "from"), ("egress", "to")] {
        for rule in spec.at(direction).items() {
            for entry in rule.at("ports").items() {
                entry.at("protocol").optional_one_of(PROTOCOLS);
                entry.at("port").if_set(|port| port.port());
                end_port(entry);
            }
            rule.at(peers).items().for_each(peer);
        }
    }
    let types = spec.at("policyTypes");
    if types.len() > 2 {
        return types.invalid("may not specify more than two policyTypes");
    }
    types.items().for_each(|kind| kind.one_of(&["Ingress", "Egress"]));
}

fn peer(peer: Cursor) {
    let selectors = [peer.at("podSelector"), peer.at("namespaceSelector")];
    selectors.iter().for_each(|labels| labels.check(selector::validate));
    peer.at("ipBlock").if_set(ip_block);
    match (selectors.iter().any(Cursor::is_set), peer.has("ipBlock")) {
        (false, false) => peer.missing("must specify a peer"),
        (true, true) => peer.forbidden("may not specify both ipBlock and another peer"),
        (true, false) | (false, true) => {}
    }
}

fn ip_block(block: Cursor) {
    block.at("cidr").required_name(address::cidr);
    let Some(whole) = address::parse_range(block.text_of("cidr")) else { return };
    for except in block.at("except").items() {
        except.name(address::cidr);
        let part = address::parse_range(except.text());
        if part.is_some_and(|part| !whole.contains(&part) || part.prefix_len() == whole.prefix_len()) {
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
