//! Plans the Endpoints of one service.

use std::collections::BTreeMap;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{is_deleting, label, reference_to};
use balsa_controller_runtime::pod::{is_ready, node_name};
use balsa_controller_runtime::reconcile::questions::IfGone;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::target::Target;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{EndpointAddress, EndpointPort, EndpointSubset, Endpoints, Pod, Service};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use super::{capacity, components};
use crate::limits::ENDPOINTS_ADDRESSES;
use crate::network::endpoint_ports::{
    ResolvedPort, address_of, families, hostname, is_headless, is_selecting, publishes_not_ready, resolve,
    selected_pods,
};

const MANAGED_BY: &str = "endpoints.kubernetes.io/managed-by";
const MANAGER: &str = "endpoint-controller";
const HEADLESS: &str = "service.kubernetes.io/headless";

pub fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let present = world.endpoints.find(key);
    let Some(service) = world.services.find(key) else {
        // Without an owner reference nobody else would take them away.
        let ours = present.filter(|endpoints| label(&endpoints.metadata, MANAGED_BY) == Some(MANAGER));
        let Some(ours) = ours.filter(|endpoints| !is_deleting(&endpoints.metadata)) else {
            return Vec::new();
        };
        // After a change of leader, the watch of Services may be behind that of Endpoints.
        let target = Target::named::<Service>(key.clone(), "");
        return vec![Action::ask(IfGone { target, then: vec![Action::delete_exactly(&*ours)] })];
    };
    if is_deleting(&service.metadata) || !is_selecting(&service) {
        return Vec::new();
    }
    let labels = labels(&service);
    let mut subsets = subsets(world, &service);
    subsets.extend(components::subsets(world, key));
    let is_truncated = capacity::truncate(&mut subsets, ENDPOINTS_ADDRESSES);
    let Some(present) = present else {
        return vec![Action::create(capacity::marked(endpoints(key, labels, subsets), is_truncated))];
    };
    if present.subsets.clone().unwrap_or_default() == subsets
        && present.metadata.labels.as_ref() == Some(&labels)
        && capacity::is_marked(&present) == is_truncated
    {
        return Vec::new();
    }
    let mut changed = (*present).clone();
    changed.metadata.labels = Some(labels);
    changed.subsets = Some(subsets).filter(|subsets| !subsets.is_empty());
    vec![Action::update(capacity::marked(changed, is_truncated))]
}

fn endpoints(key: &ObjectKey, labels: BTreeMap<String, String>, subsets: Vec<EndpointSubset>) -> Endpoints {
    Endpoints {
        metadata: ObjectMeta {
            namespace: Some(key.namespace.clone()),
            name: Some(key.name.clone()),
            labels: Some(labels),
            ..ObjectMeta::default()
        },
        subsets: Some(subsets).filter(|subsets| !subsets.is_empty()),
    }
}

fn labels(service: &Service) -> BTreeMap<String, String> {
    let mut labels = service.metadata.labels.clone().unwrap_or_default();
    labels.remove(HEADLESS);
    if is_headless(service) {
        labels.insert(HEADLESS.to_owned(), String::new());
    }
    labels.insert(MANAGED_BY.to_owned(), MANAGER.to_owned());
    labels
}

/// One subset for each set of ports; addresses of the primary family, in the order of their text, as stock sorts them.
fn subsets(world: &World, service: &Service) -> Vec<EndpointSubset> {
    let mut groups: BTreeMap<Vec<ResolvedPort>, EndpointSubset> = BTreeMap::new();
    let family = families(service)[0];
    for pod in selected_pods(world, service) {
        let Some(ip) = address_of(&pod, family) else { continue };
        let everyone = publishes_not_ready(service);
        if is_deleting(&pod.metadata) && !everyone {
            continue;
        }
        let ports = resolve(service, &pod);
        if ports.is_empty() && !is_headless(service) {
            continue;
        }
        let subset = groups.entry(ports).or_default();
        let list =
            if everyone || is_ready(&pod) { &mut subset.addresses } else { &mut subset.not_ready_addresses };
        list.get_or_insert_default().push(address(service, &pod, ip));
    }
    groups.into_iter().map(|(ports, subset)| finished(&ports, subset)).collect()
}

fn finished(ports: &[ResolvedPort], mut subset: EndpointSubset) -> EndpointSubset {
    for list in [&mut subset.addresses, &mut subset.not_ready_addresses].into_iter().flatten() {
        list.sort_by(|one, other| one.ip.cmp(&other.ip));
    }
    EndpointSubset { ports: listed(ports), ..subset }
}

fn address(service: &Service, pod: &Pod, ip: &str) -> EndpointAddress {
    let mut target = reference_to(pod);
    target.api_version = None;
    target.resource_version = None;
    EndpointAddress {
        ip: ip.to_owned(),
        hostname: hostname(service, pod),
        node_name: Some(node_name(pod).to_owned()).filter(|node| !node.is_empty()),
        target_ref: Some(target),
    }
}

fn listed(ports: &[ResolvedPort]) -> Option<Vec<EndpointPort>> {
    let port = |port: &ResolvedPort| EndpointPort {
        name: Some(port.name.clone()).filter(|name| !name.is_empty()),
        port: port.port,
        protocol: Some(port.protocol.clone()),
        app_protocol: port.app_protocol.clone(),
    };
    (!ports.is_empty()).then(|| ports.iter().map(port).collect())
}
