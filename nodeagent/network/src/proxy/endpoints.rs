//! Chooses among the endpoints of one Service port. Pure.
//!
//! New connections go to the ready endpoints; if there are none, to those that terminate but still serve.
//! Source: KEP-1669 (draining), KEP-2433 and KEP-3015 (hints).

use std::collections::BTreeSet;
use std::net::SocketAddr;

use k8s_openapi::api::core::v1::ServicePort;
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointHints, EndpointSlice};

use super::model::{Family, Protocol};
use super::plan::{NodeView, address};

pub struct Endpoints<'a>(Vec<(SocketAddr, &'a Endpoint)>);

impl<'a> Endpoints<'a> {
    pub fn of(slices: impl Iterator<Item = &'a EndpointSlice>, wanted: &ServicePort, family: Family) -> Self {
        let mut found = Vec::new();
        for slice in slices.filter(|slice| slice.address_type == family.pick("IPv4", "IPv6")) {
            let ports = slice.ports.iter().flatten().filter(|port| {
                port.name.as_deref().unwrap_or_default() == wanted.name.as_deref().unwrap_or_default()
                    && Protocol::parse(port.protocol.as_deref())
                        == Protocol::parse(wanted.protocol.as_deref())
            });
            for port in ports.filter_map(|port| u16::try_from(port.port?).ok()).filter(|port| *port != 0) {
                found.extend(slice.endpoints.iter().flatten().filter_map(|endpoint| {
                    // All addresses of one endpoint are the same pod: the first stands for it.
                    let first = address(endpoint.addresses.first()?).filter(|first| family.has(*first))?;
                    Some((SocketAddr::new(first, port), endpoint))
                }));
            }
        }
        Self(found)
    }

    /// The choice under the traffic policy `Cluster`.
    pub fn anywhere(&self, node: &NodeView) -> Box<[SocketAddr]> {
        self.hinted(&node.name, |hints| hints.for_nodes.iter().flatten().map(|node| &*node.name).collect())
            .or_else(|| self.hinted(node.zone.as_ref()?, zones))
            .unwrap_or_else(|| self.usable(|_| true))
    }

    /// The choice under the traffic policy `Local`, for which hints do not count.
    pub fn local(&self, node: &NodeView) -> Box<[SocketAddr]> {
        self.usable(|endpoint| endpoint.node_name.as_ref() == Some(&node.name))
    }

    /// A connection stays with its endpoint until that is gone. A UDP flow can move, so it stays only while the endpoint serves.
    pub fn lingering(&self, chosen: &[SocketAddr], protocol: Protocol) -> Box<[SocketAddr]> {
        let kept = self
            .matching(|endpoint| protocol != Protocol::Udp || is_ready(endpoint) || is_draining(endpoint));
        kept.into_iter().filter(|address| chosen.binary_search(address).is_err()).collect()
    }

    /// Hints count only if every ready endpoint has some, and one of them names `place`.
    fn hinted(&self, place: &str, places: fn(&EndpointHints) -> Vec<&str>) -> Option<Box<[SocketAddr]>> {
        let places = |endpoint: &'a Endpoint| endpoint.hints.as_ref().map(places).unwrap_or_default();
        if self.0.iter().any(|(_, endpoint)| is_ready(endpoint) && places(endpoint).is_empty()) {
            return None;
        }
        let near = self.matching(|endpoint| is_ready(endpoint) && places(endpoint).contains(&place));
        (!near.is_empty()).then_some(near)
    }

    fn usable(&self, counts: impl Fn(&Endpoint) -> bool) -> Box<[SocketAddr]> {
        let ready = self.matching(|endpoint| counts(endpoint) && is_ready(endpoint));
        if ready.is_empty() {
            self.matching(|endpoint| counts(endpoint) && is_draining(endpoint))
        } else {
            ready
        }
    }

    /// Sorted and distinct.
    fn matching(&self, counts: impl Fn(&'a Endpoint) -> bool) -> Box<[SocketAddr]> {
        let found = self.0.iter().filter(|(_, endpoint)| counts(endpoint)).map(|(address, _)| *address);
        found.collect::<BTreeSet<_>>().into_iter().collect()
    }
}

pub fn has_zone_hints(slice: &EndpointSlice) -> bool {
    slice
        .endpoints
        .iter()
        .flatten()
        .flat_map(|endpoint| &endpoint.hints)
        .any(|hints| !zones(hints).is_empty())
}

pub fn is_ready(endpoint: &Endpoint) -> bool {
    endpoint.conditions.as_ref().and_then(|conditions| conditions.ready).unwrap_or(true)
}

fn is_draining(endpoint: &Endpoint) -> bool {
    let conditions = endpoint.conditions.as_ref();
    conditions.is_some_and(|is| is.serving.unwrap_or(true) && is.terminating.unwrap_or(false))
}

fn zones(hints: &EndpointHints) -> Vec<&str> {
    hints.for_zones.iter().flatten().map(|zone| &*zone.name).collect()
}
