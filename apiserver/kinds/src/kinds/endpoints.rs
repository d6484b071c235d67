//! Endpoints and EndpointSlices: the addresses and ports behind a Service.

use balsa_machinery::names;
use serde_json::Value;

use super::bounds::{ENDPOINT_ADDRESSES, ENDPOINT_HINTS, SLICE_ENDPOINTS, SLICE_PORTS};
use super::cursor::{Cursor, NameRule, judge};
use super::default_rules::Constant::*;
use super::default_rules::{Rule, fill};
use super::network::PROTOCOLS;
use super::{Hooks, address};
use crate::check::all_immutable;
use crate::walk::{each_mut, remove};

pub(super) const ENDPOINTS: Hooks = Hooks {
    default: |endpoints| fill(endpoints, &[Rule("subsets[].ports[]", "protocol", Text("TCP"))]),
    validate: |endpoints| judge(endpoints, |endpoints| endpoints.at("subsets").items().for_each(subset)),
    ..Hooks::NONE
};

pub(super) const SLICE: Hooks = Hooks {
    default: |slice| {
        fill(slice, &[Rule("ports[]", "name", Text("")), Rule("ports[]", "protocol", Text("TCP"))])
    },
    prepare_create: drop_topology,
    prepare_update: |new, old| {
        if new["endpoints"] != old["endpoints"] {
            drop_topology(new);
        }
    },
    validate: |object| judge(object, slice),
    validate_update: |new, old| all_immutable(new, old, &["/addressType"]),
    ..Hooks::NONE
};

/// Only the removed v1beta1 API could write this field.
fn drop_topology(slice: &mut Value) {
    each_mut(slice, "endpoints[]", &mut |endpoint| drop(remove(endpoint, "deprecatedTopology")));
}

fn subset(subset: Cursor) {
    let lists = [subset.at("addresses"), subset.at("notReadyAddresses")];
    if lists.iter().all(Cursor::is_empty) {
        subset.missing("must specify `addresses` or `notReadyAddresses`");
    }
    for entry in lists.iter().flat_map(Cursor::items) {
        let ip = entry.at("ip");
        ip.name(address::ip);
        entry.at("hostname").optional_name(names::dns_label);
        entry.at("nodeName").if_set(|node| node.name(names::dns_subdomain));
        address::routable(ip);
    }
    let ports = subset.at("ports");
    for entry in ports.items() {
        if ports.len() > 1 {
            entry.at("name").required();
        }
        entry.at("port").port();
        port(entry);
    }
}

fn port(entry: Cursor) {
    entry.at("name").optional_name(names::dns_label);
    entry.at("protocol").optional_one_of(PROTOCOLS);
    entry.at("appProtocol").if_set(|protocol| protocol.name(names::qualified));
}

fn slice(slice: Cursor) {
    let (kind, ports) = (slice.at("addressType"), slice.at("ports"));
    if kind.required() {
        kind.one_of(&["FQDN", "IPv4", "IPv6"]);
    }
    if ports.at_most_items(SLICE_PORTS) {
        ports.items().for_each(port);
        ports.unique("name");
    }
    slice.at("endpoints").list(SLICE_ENDPOINTS, |endpoint| {
        addresses(endpoint.at("addresses"), kind.text());
        endpoint.at("nodeName").if_set(|node| node.name(names::dns_subdomain));
        endpoint.at("hostname").if_set(|host| host.name(names::dns_label));
        if hints(endpoint.at("hints.forZones"), names::label_value) {
            hints(endpoint.at("hints.forNodes"), names::dns_subdomain);
        }
    });
}

fn addresses(list: Cursor, kind: &str) {
    list.required_because("must contain at least 1 address");
    list.at_most_items(ENDPOINT_ADDRESSES);
    list.items().for_each(|entry| match kind {
        "FQDN" => entry.required_name(domain),
        "IPv4" | "IPv6" => {
            let is_valid = entry
                .passes(|entry| entry.name(if kind == "IPv4" { address::ip } else { address::canonical_ip }));
            if is_valid && address::parse_ip(entry.text()).is_some_and(|ip| ip.is_ipv4() != (kind == "IPv4"))
            {
                list.invalid_as(entry.text(), format!("must be an {kind} address"));
            }
            address::routable(entry);
        }
        _ => {}
    });
}

fn domain(name: &str) -> Vec<String> {
    let name = name.strip_suffix('.').unwrap_or(name);
    let found = names::dns_subdomain(name);
    if !found.is_empty() {
        return vec![found.join(",")];
    }
    let short = names::complain_if(
        !name.contains('.'),
        "should be a domain with at least two segments separated by dots",
    );
    short.into_iter().chain(name.split('.').flat_map(names::dns_label)).take(1).collect()
}

/// Returns false if there are too many to look at.
fn hints(hints: Cursor, rule: NameRule) -> bool {
    let fits = hints.at_most_items(ENDPOINT_HINTS);
    if fits {
        hints.items().for_each(|hint| hint.at("name").name(rule));
        hints.unique("name");
    }
    fits
}
