//! Gives a Gateway its own address: a Service without a selector, and an EndpointSlice for each serving machine.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use balsa_client::{ObjectKey, Resource};
use k8s_openapi::api::core::v1::{Service, ServicePort};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointConditions, EndpointPort, EndpointSlice};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use serde_json::json;
use sha2::{Digest, Sha256};

use super::{Fault, Input, fault};
use crate::gateway_api::Gateway;
use crate::limits::STATUS_ADDRESSES;
use crate::report::{Report, Write};
use crate::roster::Member;
use crate::target_port::{self, listener_ports};
use crate::world::{OWN_SLICE, annotation, is_local};

/// Lists the labels and annotations that came from the Gateway, so that they go when it drops them.
const COPIED: &str = "ingress.balsa.local/copied-keys";
const LABEL_VALUE_BYTES: usize = 63;

pub struct Services<'a> {
    input: &'a Input,
    /// Our slices that no Gateway has needed so far.
    unneeded: BTreeMap<ObjectKey, Arc<EndpointSlice>>,
}

impl<'a> Services<'a> {
    pub fn new(input: &'a Input) -> Self {
        let slices = input.world.gateway_api.own_slices.iter();
        Self { input, unneeded: slices.map(|slice| (ObjectKey::of(&**slice), slice.clone())).collect() }
    }

    /// Returns the addresses of the Gateway.
    pub fn ensure(
        &mut self,
        gateway: &Gateway,
        service_type: &str,
        report: &mut Report,
    ) -> Result<Vec<String>, Fault> {
        // The garbage collector may be deleting the Service, and a Service needs a port.
        if gateway.metadata.deletion_timestamp.is_some() || listener_ports(gateway).is_empty() {
            return Ok(Vec::new());
        }
        let key = service_key(gateway);
        let Some(old) = self.input.world.services.get(&key) else {
            let new = Service { metadata: dependent(gateway, &key.name), ..Service::default() };
            report.services.push(Write::Create(aligned(new, gateway, service_type)));
            let message =
                format!("the Service {key} does not exist yet: if this lasts, see the control planes' logs");
            return Err(fault("Pending", message));
        };
        if !is_owned(&old, gateway) {
            return Err(fault(
                "AddressNotAssigned",
                format!("the Service {key} has another owner: delete it"),
            ));
        }
        let new = aligned(Service::clone(&old), gateway, service_type);
        if new != *old {
            report.services.push(Write::Update(new));
        }
        for new in self.input.roster.0.iter().flat_map(|member| slices(gateway, &old, member)) {
            match self.unneeded.remove(&ObjectKey::of(&new)) {
                None => report.slices.push(Write::Create(new)),
                Some(old) if (&old.ports, &old.endpoints) == (&new.ports, &new.endpoints) => {}
                Some(old) => {
                    report.slices.push(Write::Update(EndpointSlice { metadata: old.metadata.clone(), ..new }))
                }
            }
        }
        addresses(gateway, &old)
    }

    pub fn remove(&self, gateway: &Gateway, report: &mut Report) {
        let service = self.input.world.services.get(&service_key(gateway));
        let own = service.filter(|it| is_owned(it, gateway) && it.metadata.deletion_timestamp.is_none());
        report.services.extend(own.map(Write::Delete));
    }

    pub fn remove_other_slices(self, report: &mut Report) {
        report.slices.extend(self.unneeded.into_values().map(Write::Delete));
    }
}

/// A Gateway's name may be too long for a Service, have dots, or start with a digit.
fn service_key(gateway: &Gateway) -> ObjectKey {
    let ObjectKey { namespace, name } = ObjectKey::of(gateway);
    ObjectKey::new(namespace, format!("gateway-{:.46}-{:.8x}", name.replace('.', "-"), Sha256::digest(&name)))
}

fn is_owned(service: &Service, gateway: &Gateway) -> bool {
    service
        .metadata
        .owner_references
        .iter()
        .flatten()
        .any(|owner| Some(&owner.uid) == gateway.metadata.uid.as_ref())
}

fn dependent<K: Resource>(owner: &K, name: &str) -> ObjectMeta {
    let reference = OwnerReference {
        api_version: K::API_VERSION.to_owned(),
        kind: K::KIND.to_owned(),
        name: ObjectKey::of(owner).name,
        uid: owner.metadata().uid.clone().unwrap_or_default(),
        controller: Some(true),
        block_owner_deletion: None,
    };
    let namespace = owner.metadata().namespace.clone();
    ObjectMeta {
        namespace,
        name: Some(name.to_owned()),
        owner_references: Some(vec![reference]),
        ..ObjectMeta::default()
    }
}

fn requested(gateway: &Gateway) -> impl Iterator<Item = &String> {
    gateway.spec.addresses.iter().map(|address| &address.value).filter(|value| !value.is_empty())
}

fn port_name(port: u16) -> String {
    format!("port-{port}")
}

/// Sets the fields that follow from the Gateway. The others belong to the API server and to users.
fn aligned(mut service: Service, gateway: &Gateway, service_type: &str) -> Service {
    copy_metadata(&mut service, gateway);
    let spec = service.spec.get_or_insert_default();
    let old = spec.ports.take().unwrap_or_default();
    let port = |number: u16| {
        let (name, port) = (Some(port_name(number)), i32::from(number));
        let kept = old.iter().find(|old| old.name == name && old.port == port);
        kept.cloned().unwrap_or(ServicePort { name, port, ..ServicePort::default() })
    };
    spec.ports = Some(listener_ports(gateway).into_iter().map(port).collect());
    spec.type_ = Some(service_type.to_owned());
    spec.load_balancer_ip = requested(gateway).next().cloned();
    service
}

fn copy_metadata(service: &mut Service, gateway: &Gateway) {
    let former: [BTreeSet<String>; 2] =
        annotation(service, COPIED).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
    let given = [&gateway.spec.infrastructure.labels, &gateway.spec.infrastructure.annotations];
    let mut maps =
        [&mut service.metadata.labels, &mut service.metadata.annotations].map(Option::get_or_insert_default);
    for ((map, former), given) in maps.iter_mut().zip(former).zip(given) {
        map.retain(|key, _| !former.contains(key));
        map.extend(given.clone());
    }
    let [labels, annotations] = maps;
    let name = gateway.metadata.name.clone().filter(|name| name.len() <= LABEL_VALUE_BYTES);
    labels.insert("gateway.networking.k8s.io/gateway-name".to_owned(), name.unwrap_or_default());
    annotations.insert(COPIED.to_owned(), json!(given.map(|map| map.keys().collect::<Vec<_>>())).to_string());
}

fn slices(gateway: &Gateway, service: &Service, member: &Member) -> Vec<EndpointSlice> {
    let port = |number| {
        let target = member.open.get(member.target_ports.get(&target_port::key(gateway, number))?)?;
        let (name, protocol) = (Some(port_name(number)), Some("TCP".to_owned()));
        Some(EndpointPort { name, protocol, port: Some(i32::from(*target)), app_protocol: None })
    };
    let ports: Vec<_> = listener_ports(gateway).into_iter().filter_map(port).collect();
    let name = ObjectKey::of(service).name;
    let labels = [OWN_SLICE, ("kubernetes.io/service-name", &name)]
        .map(|(key, value)| (key.to_owned(), value.to_owned()));
    let slice = |address: &IpAddr| {
        let name = format!("{name}-{:.8x}", Sha256::digest(format!("{} {address}", member.name)));
        let conditions = Some(EndpointConditions { ready: Some(true), ..EndpointConditions::default() });
        EndpointSlice {
            metadata: ObjectMeta { labels: Some(labels.clone().into()), ..dependent(service, &name) },
            address_type: if address.is_ipv4() { "IPv4" } else { "IPv6" }.to_owned(),
            endpoints: Some(vec![Endpoint {
                addresses: vec![address.to_string()],
                conditions,
                ..Endpoint::default()
            }]),
            ports: Some(ports.clone()),
        }
    };
    member.addresses.iter().filter(|address| !ports.is_empty() && !is_local(**address)).map(slice).collect()
}

fn addresses(gateway: &Gateway, service: &Service) -> Result<Vec<String>, Fault> {
    let all: Vec<String> = match service
        .spec
        .as_ref()
        .filter(|spec| spec.type_.as_deref() == Some("ClusterIP"))
    {
        Some(spec) => spec.cluster_ips.clone().unwrap_or_default(),
        None => {
            let balancers =
                service.status.iter().flat_map(|it| &it.load_balancer).flat_map(|it| &it.ingress).flatten();
            balancers.filter_map(|it| it.ip.clone().or(it.hostname.clone())).take(STATUS_ADDRESSES).collect()
        }
    };
    let key = ObjectKey::of(service);
    let is_assigned =
        |wanted: &str| all.iter().any(|it| it.parse::<IpAddr>().is_ok_and(|it| wanted.parse() == Ok(it)));
    match requested(gateway).find(|wanted| !is_assigned(wanted)) {
        Some(wanted) => Err(fault(
            "AddressNotUsable",
            format!(
                "the Service {key} does not have the address {wanted}: see its events, and request only one"
            ),
        )),
        None if all.is_empty() => Err(fault(
            "AddressNotAssigned",
            format!("the Service {key} has no address: see its events, and --load-balancer-range"),
        )),
        None => Ok(all),
    }
}
