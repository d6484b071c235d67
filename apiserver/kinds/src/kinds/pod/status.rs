//! `pods/status`: what a writer's status keeps of the stored one, and the rules that it follows.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use balsa_machinery::names;
use serde_json::{Value, json};

use super::{annotations, container_status};
use crate::kinds::address;
use crate::kinds::amounts::to_thousandths;
use crate::kinds::cursor::Cursor;
use crate::walk::{child, each_mut, int, items, keep, set, set_absent, text};

/// A writer that leaves out the class, the claims or an observed generation does not take it away.
pub(super) fn prepare(new: &mut Value, old: &Value) {
    for member in ["deletionTimestamp", "ownerReferences"] {
        keep(child(new, "metadata"), &old["metadata"], member);
    }
    let (status, before) = (child(new, "status"), &old["status"]);
    for member in ["qosClass", "observedGeneration", "resourceClaimStatuses", "extendedResourceClaimStatus"] {
        if let Some(value) = before.get(member) {
            set_absent(status, member, value.clone());
        }
    }
    let mut generations: BTreeMap<&str, VecDeque<Option<i64>>> = BTreeMap::new();
    for condition in items(before, "/conditions") {
        generations
            .entry(text(condition, "/type"))
            .or_default()
            .push_back(int(condition, "/observedGeneration"));
    }
    each_mut(status, "conditions[]", &mut |condition| {
        if let Some(Some(generation)) =
            generations.get_mut(text(condition, "/type")).and_then(VecDeque::pop_front)
        {
            set_absent(condition, "observedGeneration", generation);
        }
    });
    first_address(status);
}

pub(super) fn default(status: &mut Value) {
    const AMOUNTS: &[&str] = &["allocatedResources", "resources.limits", "resources.requests"];
    first_address(status);
    to_thousandths(status, AMOUNTS);
    for list in ["containerStatuses[]", "initContainerStatuses[]", "ephemeralContainerStatuses[]"] {
        each_mut(status, list, &mut |container| to_thousandths(container, AMOUNTS));
    }
}

/// Replaces the condition of this type, or appends it. The time of the transition stays if the status does.
pub fn set_condition(pod: &mut Value, mut condition: Value, now: &str) {
    let mut conditions = items(pod, "/status/conditions").to_vec();
    set(&mut condition, "lastProbeTime", Value::Null);
    set(&mut condition, "lastTransitionTime", now);
    match conditions.iter_mut().find(|known| known["type"] == condition["type"]) {
        Some(known) => {
            if known["status"] == condition["status"] {
                keep(&mut condition, known, "lastTransitionTime");
            }
            *known = condition;
        }
        None => conditions.push(condition),
    }
    set(child(pod, "status"), "conditions", conditions);
}

/// `podIP` is the first of `podIPs`. Where they disagree it wins, since older clients know only that field.
fn first_address(status: &mut Value) {
    let [single, first] = ["/podIP", "/podIPs/0/ip"].map(|pointer| text(status, pointer).to_owned());
    if single.is_empty() && !first.is_empty() {
        set(status, "podIP", first);
    } else if single != first {
        set(status, "podIPs", json!([{"ip": single}]));
    }
}

pub(super) fn validate(pod: Cursor, old: &Value) {
    let (status, spec) = (pod.at("status"), pod.at("spec"));
    annotations::validate(pod.at("metadata.annotations"), spec);
    for condition in status.at("conditions").items() {
        generation(condition);
        condition.at("Type").name_as(condition.text_of("type"), names::qualified);
    }
    let nominated = status.at("nominatedNodeName");
    if !nominated.is_empty() && *nominated.value != old["status"]["nominatedNodeName"] {
        nominated.name(names::dns_subdomain);
        if !spec.at("nodeName").is_empty() {
            nominated.forbidden("may not be set on pods that are already bound to a node");
        }
    }
    generation(status);
    claims(status.at("resourceClaimStatuses"), spec.at("resourceClaims"));
    status.at("extendedResourceClaimStatus").if_set(|claim| extended_claim(claim, spec.value));
    addresses(status.at("podIPs"));
    addresses(status.at("hostIPs"));
    if let Some(first) =
        status.at("hostIPs").items().next().filter(|first| first.text_of("ip") != status.text_of("hostIP"))
    {
        first.at("ip").invalid_as(first.text_of("ip"), "must be equal to `hostIP`");
    }
    container_status::validate(status, spec.value, &old["status"]);
}

fn generation(parent: Cursor) {
    let generation = parent.at("observedGeneration");
    if generation.int() < 0 {
        generation.invalid("must be a non-negative integer");
    }
}

fn addresses(list: Cursor) {
    list.items().for_each(|entry| entry.name_as(entry.text_of("ip"), address::ip));
    address::one_per_family(list, list.items().map(|entry| address::parse_ip(entry.text_of("ip"))), "IP");
}

fn claims(statuses: Cursor, claims: Cursor) {
    let known: BTreeSet<&str> = claims.items().map(|claim| claim.text_of("name")).collect();
    for status in statuses.items() {
        let name = status.text_of("name");
        if !known.contains(name) {
            status.at("name").invalid_as(name, "must match the name of an entry in `spec.resourceClaims`");
        }
        status.at("resourceClaimName").if_set(|claim| claim.name(names::dns_subdomain));
    }
    statuses.unique("name");
}

fn extended_claim(claim: Cursor, spec: &Value) {
    let containers = items(spec, "/initContainers").iter().chain(items(spec, "/containers"));
    let requests: BTreeMap<&str, &Value> =
        containers.map(|one| (text(one, "/name"), &one["resources"]["requests"])).collect();
    let (mappings, mut seen) = (claim.at("requestMappings"), BTreeSet::new());
    mappings.required_because("at least one request mapping is required");
    for mapping in mappings.items() {
        let members = ["containerName", "resourceName", "requestName"];
        let [container, resource, request] = members.map(|member| mapping.text_of(member));
        match requests.get(container) {
            None => mapping.at("containerName").invalid_as(container, "must match the name of an entry in spec.initContainers.name or spec.containers.name"),
            Some(requests) if requests[resource].is_null() => mapping.at("resourceName").invalid_as(
                resource,
                "must match the extended resource name of an entry in spec.initContainers.resources.requests or \
                 spec.containers.resources.requests",
            ),
            Some(_) => {}
        }
        claim.at("requestName").name_as(request, names::dns_label);
        if !seen.insert((container, resource, request)) {
            members.iter().for_each(|member| mapping.at(member).duplicate(mapping.text_of(member)));
        }
    }
    claim.at("resourceClaimName").required_name(names::dns_subdomain);
}
