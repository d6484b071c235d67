//! Services: ports, types, and the addresses that `balsa_apiserver::alloc` adds between preparing and storing.

use std::collections::{BTreeMap, BTreeSet};

use balsa_machinery::names;
use serde_json::{Value, json};

use super::bounds::AFFINITY_SECONDS;
use super::cursor::{Cursor, judge};
use super::default_rules::Constant::*;
use super::default_rules::{Rule, fill};
use super::fields::mirror;
use super::network::PROTOCOLS;
use super::{Hooks, address, cluster_ips, load_balancer};
use crate::check::Errors;
use crate::metadata_rules;
use crate::walk::{child, each_mut, int, items, remove, set, set_absent, text};

pub(super) const HOOKS: Hooks = Hooks {
    default,
    prepare_create: |service| {
        set(service, "status", json!({"loadBalancer": {}}));
        drop_internal_policy(service);
    },
    prepare_update,

    validate,
    validate_update: |new, old| {
        [cluster_ips::validate_update(new, old), load_balancer::validate_update(new, old)].concat()
    },
    validate_status: load_balancer::validate_status,
    fields: |service| {
        vec![mirror(service, "spec.clusterIP", "/spec/clusterIP"), mirror(service, "spec.type", "/spec/type")]
    },
    name: names::dns_label,
    ..Hooks::NONE
};

const TYPES: &[&str] = &["ClusterIP", "ExternalName", "LoadBalancer", "NodePort"];
const TRAFFIC_POLICIES: &[&str] = &["Cluster", "Local"];
const TOPOLOGY_MODE: &str = "service.kubernetes.io/topology-mode";
const TOPOLOGY_HINTS: &str = "service.kubernetes.io/topology-aware-hints";

/// Everything but an ExternalName is reached through the cluster's addresses.
pub fn has_cluster_ip(service: &Value) -> bool {
    text(service, "/spec/type") != "ExternalName"
}

pub fn has_node_ports(service: &Value) -> bool {
    match text(service, "/spec/type") {
        "NodePort" => true,
        "LoadBalancer" => service.pointer("/spec/allocateLoadBalancerNodePorts") != Some(&Value::Bool(false)),
        _ => false,
    }
}

/// A load balancer keeps the ports that it has when it stops allocating them.
pub fn may_have_node_ports(service: &Value) -> bool {
    matches!(text(service, "/spec/type"), "NodePort" | "LoadBalancer")
}

/// Whether traffic from outside the cluster reaches the Service with this spec.
fn is_external(spec: &Value) -> bool {
    match text(spec, "/type") {
        "NodePort" | "LoadBalancer" => true,
        kind => kind == "ClusterIP" && !items(spec, "/externalIPs").is_empty(),
    }
}

fn default(service: &mut Value) {
    load_balancer::default_status(service);
    let spec = child(service, "spec");
    fill(
        spec,
        &[
            Rule("", "sessionAffinity", Text("None")),
            Rule("", "type", Text("ClusterIP")),
            Rule("ports[]", "protocol", Text("TCP")),
        ],
    );
    cluster_ips::default(spec);
    match text(spec, "/sessionAffinity") {
        "ClientIP" => {
            fill(
                spec,
                &[
                    Rule("", "sessionAffinityConfig", Object),
                    Rule("sessionAffinityConfig", "clientIP", Object),
                    Rule("sessionAffinityConfig.clientIP", "timeoutSeconds", Number(10800)),
                ],
            );
        }
        "None" => drop(remove(spec, "sessionAffinityConfig")),
        _ => {}
    }
    each_mut(spec, "ports[]", &mut target_port);
    let kind = text(spec, "/type").to_owned();
    if matches!(&*kind, "ClusterIP" | "NodePort" | "LoadBalancer") {
        set_absent(spec, "internalTrafficPolicy", "Cluster");
    }
    if is_external(spec) {
        set_absent(spec, "externalTrafficPolicy", "Cluster");
    }
    if kind == "LoadBalancer" {
        set_absent(spec, "allocateLoadBalancerNodePorts", true);
    }
}

fn target_port(port: &mut Value) {
    let unset = match port.get("targetPort") {
        None | Some(Value::Null) => true,
        Some(target) => *target == json!(0) || *target == json!(""),
    };
    if let Some(number) = port.get("port").cloned().filter(|_| unset) {
        set(port, "targetPort", number);
    }
}

/// What was allocated stays unless the client says otherwise; what a new type has no use for goes.
fn prepare_update(new: &mut Value, old: &Value) {
    let Some(before) = old.get("spec") else { return };
    if has_cluster_ip(new) && has_cluster_ip(old) {
        cluster_ips::prepare_update(&mut new["spec"], before);
    }
    if has_node_ports(new) && has_node_ports(old) {
        keep_node_ports(&mut new["spec"], before);
    }
    drop_unused(new, old);
    drop_internal_policy(new);
    load_balancer::prepare_update(new, old);
}

/// No traffic passes an ExternalName. An unknown policy stays, and is refused.
fn drop_internal_policy(service: &mut Value) {
    if !has_cluster_ip(service) && TRAFFIC_POLICIES.contains(&text(service, "/spec/internalTrafficPolicy")) {
        remove(&mut service["spec"], "internalTrafficPolicy");
    }
}

fn node_ports(spec: &Value) -> BTreeSet<i64> {
    items(spec, "/ports").iter().filter_map(|port| int(port, "/nodePort")).collect()
}

/// A port without a node port keeps that of the port with its name, unless another port now has it.
fn keep_node_ports(spec: &mut Value, before: &Value) {
    let used = node_ports(spec);
    let by_name: BTreeMap<&str, i64> = items(before, "/ports")
        .iter()
        .filter_map(|port| Some((text(port, "/name"), int(port, "/nodePort")?)))
        .collect();
    each_mut(spec, "ports[]", &mut |port| {
        if let Some(number) = by_name.get(text(port, "/name")).filter(|number| !used.contains(number)) {
            set_absent(port, "nodePort", *number);
        }
    });
}

fn drop_unused(new: &mut Value, old: &Value) {
    if has_cluster_ip(old) && !has_cluster_ip(new) {
        cluster_ips::drop_unchanged(&mut new["spec"], &old["spec"]);
    }
    let loses_ports = may_have_node_ports(old) && !may_have_node_ports(new);
    let (spec, before) = (&mut new["spec"], &old["spec"]);
    if loses_ports && node_ports(spec).is_subset(&node_ports(before)) {
        each_mut(spec, "ports[]", &mut |port| drop(remove(port, "nodePort")));
    }
    if !is_external(spec) && spec["externalTrafficPolicy"] == before["externalTrafficPolicy"] {
        remove(spec, "externalTrafficPolicy");
    }
}

fn validate(service: &Value) -> Errors {
    let own = judge(service, |service| {
        let spec = service.at("spec");
        topology_annotations(service.at("metadata.annotations"));
        service_type(spec);
        ports(spec);
        spec.at("selector").check(|map, path, errors| metadata_rules::labels(map, "", path, errors));
        affinity(spec);
        for external in spec.at("externalIPs").items() {
            external.name(address::ip);
            address::routable(external);
        }
        policies(spec);
    });
    [own, cluster_ips::validate(service), load_balancer::validate(service)].concat()
}

fn topology_annotations(annotations: Cursor) {
    let (mode, hints) = (annotations.key(TOPOLOGY_MODE), annotations.key(TOPOLOGY_HINTS));
    if mode.is_set() && hints.is_set() && mode.value != hints.value {
        mode.invalid(format!("must match annotations[{TOPOLOGY_HINTS}] when both are specified"));
    }
}

fn service_type(spec: Cursor) {
    let kind = spec.at("type");
    match kind.text() {
        "" => kind.missing(""),
        "ExternalName" => {
            if !spec.at("clusterIP").is_empty() || !spec.at("clusterIPs").is_empty() {
                spec.at("clusterIPs").forbidden("may not be set for ExternalName services");
            }
            let name = spec.text_of("externalName");
            let name = Value::from(name.strip_suffix('.').unwrap_or(name));
            spec.at("externalName").holding(&name).required_name(names::dns_subdomain);
        }
        kind @ ("LoadBalancer" | "NodePort") if spec.text_of("clusterIP") == "None" => {
            spec.at("clusterIPs[0]")
                .invalid_as("None", format!("may not be set to 'None' for {kind} services"));
        }
        _ => kind.one_of(TYPES),
    }
}

fn ports(spec: Cursor) {
    let (ports, kind) = (spec.at("ports"), spec.text_of("type"));
    if spec.text_of("clusterIP") != "None" && kind != "ExternalName" {
        ports.required();
    }
    let (mut seen_names, mut seen_ports, mut seen_node_ports) =
        (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    for entry in ports.items() {
        let (name, protocol) = (entry.text_of("name"), entry.text_of("protocol"));
        if ports.len() > 1 && entry.at("name").required() && !seen_names.insert(name) {
            entry.at("name").duplicate(name);
        }
        one_port(entry);
        let (number, node_port) = (entry.at("port").int(), entry.at("nodePort"));
        if node_port.int() != 0 && matches!(kind, "ClusterIP" | "ExternalName") {
            node_port.forbidden(&format!("may not be used when `type` is '{kind}'"));
        }
        if node_port.int() != 0 && !seen_node_ports.insert((protocol, node_port.int())) {
            node_port.duplicate(node_port.int());
        }
        if !seen_ports.insert((protocol, number)) {
            entry.duplicate(json!({"port": number, "protocol": protocol}));
        }
    }
}

fn one_port(entry: Cursor) {
    entry.at("name").optional_name(names::dns_label);
    entry.at("port").port();
    entry.at("protocol").one_of(PROTOCOLS);
    entry.at("targetPort").port();
    entry.at("appProtocol").if_set(|protocol| protocol.name(names::qualified));
}

fn affinity(spec: Cursor) {
    spec.at("sessionAffinity").one_of(&["ClientIP", "None"]);
    let seconds = spec.at("sessionAffinityConfig.clientIP.timeoutSeconds");
    if seconds.is_set() && !(1..=AFFINITY_SECONDS).contains(&seconds.int()) {
        seconds.invalid(format!("must be greater than 0 and less than {AFFINITY_SECONDS}"));
    }
}

fn policies(spec: Cursor) {
    let external = spec.at("externalTrafficPolicy");
    if is_external(spec.value) {
        external.optional_one_of(TRAFFIC_POLICIES);
    } else if external.is_set() {
        external.invalid("may only be set for externally-accessible services");
    }
    spec.at("internalTrafficPolicy").optional_one_of(TRAFFIC_POLICIES);
    spec.at("trafficDistribution").optional_one_of(&["PreferClose", "PreferSameZone", "PreferSameNode"]);
}
