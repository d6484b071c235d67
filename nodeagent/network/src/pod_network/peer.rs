//! The part of a Node that the pod network reads. Other nodes write it, so all of it is parsed before it is used.

use std::net::IpAddr;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ipnet::IpNet;
use k8s_openapi::api::core::v1::Node;
use serde::{Deserialize, Serialize};

/// Holds a node's [`Offer`] as JSON.
pub const ANNOTATION: &str = "network.balsa.local/offer";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    pub name: String,
    pub ranges: Vec<IpNet>,
    pub addresses: Vec<IpAddr>,
    /// `None` for an agent that knows only direct routes.
    pub offer: Option<Offer>,
    /// The route controller has refused this node.
    pub is_refused: bool,
}

/// How a node can be reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    /// The networks on which it takes direct routes.
    #[serde(default)]
    pub links: Vec<IpNet>,
    /// Of the interfaces that hold its addresses.
    pub mtu: u32,
    /// Its public key. A node that has one takes nothing but WireGuard.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wireguard: Option<String>,
}

impl Peer {
    pub fn of(node: &Node) -> Self {
        let ranges = node.spec.iter().flat_map(|spec| spec.pod_cidrs.iter().flatten().chain(&spec.pod_cidr));
        let ranges = ranges.filter_map(|text| text.parse().ok().as_ref().map(IpNet::trunc));
        let addresses = node.status.iter().flat_map(|status| status.addresses.iter().flatten());
        let addresses =
            addresses.filter(|one| one.type_ == "InternalIP").filter_map(|one| one.address.parse().ok());
        let offer = node.metadata.annotations.as_ref().and_then(|all| all.get(ANNOTATION));
        Self {
            name: node.metadata.name.clone().unwrap_or_default(),
            ranges: first_of_each_family(ranges, IpNet::addr),
            addresses: first_of_each_family(addresses, |address| *address),
            offer: offer.and_then(|text| serde_json::from_str(text).ok()),
            is_refused: is_refused(node),
        }
    }

    /// Its address of the same family as `other`.
    pub fn address_like(&self, other: IpAddr) -> Option<IpAddr> {
        self.addresses.iter().copied().find(|address| address.is_ipv4() == other.is_ipv4())
    }

    pub fn has_on_link(&self, address: IpAddr) -> bool {
        self.offer.iter().flat_map(|offer| &offer.links).any(|link| link.contains(&address))
    }

    pub fn key(&self) -> Option<&str> {
        let key = self.offer.as_ref()?.wireguard.as_deref()?;
        BASE64_STANDARD.decode(key).is_ok_and(|bytes| bytes.len() == 32).then_some(key)
    }
}

fn first_of_each_family<T>(mut all: impl Iterator<Item = T>, address: fn(&T) -> IpAddr) -> Vec<T> {
    let Some(first) = all.next() else { return Vec::new() };
    let second = all.find(|other| address(other).is_ipv4() != address(&first).is_ipv4());
    std::iter::once(first).chain(second).collect()
}

fn is_refused(node: &Node) -> bool {
    let mut conditions = node.status.iter().flat_map(|status| status.conditions.iter().flatten());
    conditions.any(|one| {
        one.type_ == "NetworkUnavailable"
            && one.status == "True"
            && one.reason.as_deref() == Some("NoRouteCreated")
    })
}
