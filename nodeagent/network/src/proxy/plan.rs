//! One Service and its endpoint slices → a route for each of its fronts. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use ipnet::IpNet;
use k8s_openapi::api::core::v1::{Service, ServicePort, ServiceSpec};
use k8s_openapi::api::discovery::v1::EndpointSlice;

use super::endpoints::{Endpoints, is_ready};
use super::feed::{name_of, service_addresses};
use super::model::{Family, Front, Model, Protocol, Route};

const DEFAULT_AFFINITY_SECONDS: u32 = 10_800;
/// The older spelling of `loadBalancerSourceRanges`.
pub const SOURCE_RANGES: &str = "service.beta.kubernetes.io/load-balancer-source-ranges";
/// An EndpointSlice with this label is only for DNS.
pub(super) const HEADLESS: &str = "service.kubernetes.io/headless";
/// A Service with this label belongs to another proxy.
pub const PROXY_NAME: &str = "service.kubernetes.io/service-proxy-name";

/// What the proxy must know of the node.
#[derive(Clone, Debug, Default)]
pub struct NodeView {
    pub name: String,
    pub zone: Option<String>,
    /// The primary address of each family.
    pub addresses: Vec<IpAddr>,
    /// `--cluster-cidr`: sources outside of it are masqueraded on their way to a ClusterIP.
    pub cluster_ranges: Vec<IpNet>,
    /// ClusterIPs that this node answers itself (cluster DNS): they get rules only while another server is ready.
    pub own_service_addresses: Vec<IpAddr>,
}

/// Services without a ClusterIP (headless, ExternalName) give an empty model.
pub fn plan<'a>(
    service: &Service,
    slices: impl Iterator<Item = &'a EndpointSlice> + Clone,
    node: &NodeView,
) -> Model {
    plan_with(service, slices, node, &[])
}

/// `granted` are the node's own addresses that count as load balancer addresses of the Service.
pub(super) fn plan_with<'a>(
    service: &Service,
    slices: impl Iterator<Item = &'a EndpointSlice> + Clone,
    node: &NodeView,
    granted: &[IpAddr],
) -> Model {
    let slices = slices
        .filter(|slice| slice.metadata.labels.as_ref().is_none_or(|labels| !labels.contains_key(HEADLESS)));
    let mut model = Model::default();
    let cluster_ips = service_addresses(service).into_iter();
    let has_other_server = |own: &IpAddr| {
        let ready =
            slices.clone().flat_map(|slice| slice.endpoints.iter().flatten()).filter(|one| is_ready(one));
        ready
            .filter_map(|one| address(one.addresses.first()?))
            .any(|other| other != *own && other.is_ipv4() == own.is_ipv4())
    };
    for cluster_ip in
        cluster_ips.filter(|ip| !node.own_service_addresses.contains(ip) || has_other_server(ip))
    {
        for port in service.spec.iter().flat_map(|spec| spec.ports.iter().flatten()) {
            let endpoints = Endpoints::of(slices.clone(), port, Family::of(cluster_ip));
            model.merge(&plan_port(service, port, cluster_ip, &endpoints, node, granted).unwrap_or_default());
        }
    }
    model
}

fn plan_port(
    service: &Service,
    port: &ServicePort,
    cluster_ip: IpAddr,
    endpoints: &Endpoints,
    node: &NodeView,
    granted: &[IpAddr],
) -> Option<Model> {
    let (spec, family) = (service.spec.as_ref()?, Family::of(cluster_ip));
    let protocol = Protocol::parse(port.protocol.as_deref())?;
    let front = Front { address: cluster_ip, protocol, port: u16::try_from(port.port).ok()? };
    let local_by =
        |policy: &Option<String>| (policy.as_deref() == Some("Local")).then(|| endpoints.local(node));
    let anywhere = endpoints.anywhere(node);
    let chosen = local_by(&spec.internal_traffic_policy).unwrap_or_else(|| anywhere.clone());
    let internal = Route {
        front,
        service: name_of(&service.metadata).into(),
        is_external: false,
        lingering: endpoints.lingering(&chosen, protocol),
        endpoints: chosen,
        local_endpoints: None,
        is_deserted: anywhere.is_empty(),
        affinity_seconds: affinity_seconds(spec),
        sources: None,
    };
    let external = |front, sources| Route {
        front,
        is_external: true,
        endpoints: anywhere.clone(),
        lingering: endpoints.lingering(&anywhere, protocol),
        local_endpoints: local_by(&spec.external_traffic_policy),
        sources,
        ..internal.clone()
    };

    // A later route replaces an earlier one, so an external IP cannot lift the source ranges of a load balancer.
    let mut routes = BTreeMap::new();
    let mut add = |route: Route| {
        if family.has(route.front.address) {
            routes.insert(route.front, Arc::new(route));
        }
    };
    if let Some(port) = port.node_port.and_then(|port| u16::try_from(port).ok()).filter(|port| *port != 0) {
        add(external(Front { address: family.unspecified(), protocol, port }, None));
    }
    for address in spec.external_ips.iter().flatten().filter_map(|text| address(text)) {
        add(external(Front { address, ..front }, None));
    }
    for address in load_balancer_addresses(service).into_iter().chain(granted.iter().copied()) {
        let of_family =
            |ranges: Vec<IpNet>| ranges.into_iter().filter(|range| family.has(range.addr())).collect();
        add(external(Front { address, ..front }, source_ranges(service).map(of_family)));
    }
    add(internal);
    Some(Model { routes })
}

pub fn is_for_another_proxy(service: &Service) -> bool {
    service.metadata.labels.as_ref().is_some_and(|labels| labels.contains_key(PROXY_NAME))
}

/// Leaves out the unspecified address, which would stand for a node port.
pub fn address(text: &str) -> Option<IpAddr> {
    text.parse()
        .ok()
        .map(|address: IpAddr| address.to_canonical())
        .filter(|address| !address.is_unspecified())
}

/// Addresses whose packets arrive here as they are; with mode `Proxy` they arrive on the NodePort.
pub fn load_balancer_addresses(service: &Service) -> Vec<IpAddr> {
    let status = service.status.as_ref().and_then(|status| status.load_balancer.as_ref());
    let ingress = status.and_then(|balancer| balancer.ingress.as_ref()).into_iter().flatten();
    ingress
        .filter(|point| point.ip_mode.as_deref() != Some("Proxy"))
        .filter_map(|point| address(point.ip.as_deref()?))
        .collect()
}

/// A list without a valid range of a family admits no client of it. Overlapping ranges are merged, since nft may refuse them.
fn source_ranges(service: &Service) -> Option<Vec<IpNet>> {
    let field =
        service.spec.as_ref()?.load_balancer_source_ranges.as_ref().filter(|ranges| !ranges.is_empty());
    let annotated = || {
        service
            .metadata
            .annotations
            .as_ref()?
            .get(SOURCE_RANGES)
            .filter(|list| !list.trim().is_empty())
            .cloned()
    };
    let list = field.map(|ranges| ranges.join(",")).or_else(annotated)?;
    Some(IpNet::aggregate(&list.split(',').filter_map(|range| range.trim().parse().ok()).collect()))
}

fn affinity_seconds(spec: &ServiceSpec) -> Option<u32> {
    if spec.session_affinity.as_deref() != Some("ClientIP") {
        return None;
    }
    let configured =
        spec.session_affinity_config.as_ref().and_then(|config| config.client_ip.as_ref()?.timeout_seconds);
    Some(configured.and_then(|seconds| u32::try_from(seconds).ok()).unwrap_or(DEFAULT_AFFINITY_SECONDS))
}
