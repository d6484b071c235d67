//! Chooses the address of a Service: the one that it has, the one that it asks for, or the first free one.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use k8s_openapi::api::core::v1::{LoadBalancerIngress, Service};

use super::{AddressRange, claim};
use crate::node;
use crate::reconcile::questions::StillAlive;
use crate::reconcile::world::World;
use crate::reconcile::world::action::Action;
use crate::reconcile::world::provider::{Balancer, withdraw};
use crate::service::ingress;
use crate::target::Target;

pub fn ensure(ranges: &[AddressRange], world: &World, service: &Service) -> Balancer {
    let requested = match requested_address(service) {
        Ok(requested) => requested,
        Err(message) => return Balancer::Refused { reason: "UnsupportedAddress", message },
    };
    let present = published(service).find(|address| requested.is_none_or(|requested| requested == *address));
    present
        .and_then(|address| keep(ranges, world, service, address))
        .or_else(|| claim::publishable(world, service).map(ready))
        .unwrap_or_else(|| match choose(ranges, world, requested) {
            Ok(address) => Balancer::InProgress(vec![claim::create(address, service)]),
            Err((reason, message)) => Balancer::Refused { reason, message },
        })
}

fn requested_address(service: &Service) -> Result<Option<Ipv4Addr>, String> {
    let Some(spec) = &service.spec else { return Ok(None) };
    let is_ipv6_only = spec.ip_families.as_ref().is_some_and(|families| families == &["IPv6"]);
    if is_ipv6_only || spec.ip_family_policy.as_deref() == Some("RequireDualStack") {
        return Err("load balancers get only IPv4 addresses: make this an IPv4 or a PreferDualStack Service"
            .to_owned());
    }
    let requested = spec.load_balancer_ip.as_deref().filter(|text| !text.is_empty());
    let parsed = requested.map(str::parse).transpose();
    parsed.map_err(|_| "loadBalancerIP is not an IPv4 address: correct it, or leave it out".to_owned())
}

/// A claimed address stays even if its range is no longer configured.
fn keep(ranges: &[AddressRange], world: &World, service: &Service, address: Ipv4Addr) -> Option<Balancer> {
    let actions = match world.ip_addresses.get("", &address.to_string()) {
        Some(claim) if claim::belongs_to(&claim, service) => return Some(ready(address)),
        // The cache may still show the claim of the previous holder.
        Some(other) => vec![Action::ask(StillAlive(Target::of(&*other))), withdraw(service)],
        None if is_within(ranges, address) => vec![claim::create(address, service)],
        None => return None,
    };
    Some(Balancer::InProgress(actions))
}

/// The error is a reason and a message.
fn choose(
    ranges: &[AddressRange],
    world: &World,
    requested: Option<Ipv4Addr>,
) -> Result<Ipv4Addr, (&'static str, String)> {
    let used = used_addresses(world);
    let of_nodes = node_addresses(world);
    let has_only_nodes = !ranges.is_empty()
        && ranges.iter().flat_map(|range| range.addresses()).all(|address| of_nodes.contains(&address));
    let listed: Vec<_> = ranges.iter().map(ToString::to_string).collect();
    let flag = format!("--load-balancer-range [{}]", listed.join(","));
    match requested {
        _ if has_only_nodes => Err((
            "RangeHasOnlyNodes",
            format!(
                "{flag} has only addresses of nodes: give unused ones, or share the nodes' addresses with \
                 balsa config unset load-balancer-range and balsa config set node-load-balancer=true"
            ),
        )),
        None if ranges.is_empty() => {
            Err(("RangeExhausted", "there is no --load-balancer-range: give one".to_owned()))
        }
        Some(address) if !is_within(ranges, address) => {
            Err(("OutOfRange", format!("loadBalancerIP {address} is outside {flag}: choose one inside")))
        }
        Some(address) if used.contains(&address) => {
            Err(("AddressInUse", format!("loadBalancerIP {address} is in use: free it, or choose another")))
        }
        Some(address) => Ok(address),
        None => {
            let free =
                ranges.iter().flat_map(|range| range.addresses()).find(|address| !used.contains(address));
            free.ok_or((
                "RangeExhausted",
                format!("no address of {flag} is free: add a range, or delete a Service"),
            ))
        }
    }
}

/// Besides claims, this has the addresses of nodes and those that other implementations gave out.
fn used_addresses(world: &World) -> BTreeSet<Ipv4Addr> {
    let mut used = node_addresses(world);
    let claims = world.ip_addresses.list();
    used.extend(claims.iter().filter_map(|claim| claim.metadata.name.as_ref()?.parse::<Ipv4Addr>().ok()));
    used.extend(world.services.list().iter().flat_map(|service| published(service)));
    used
}

fn node_addresses(world: &World) -> BTreeSet<Ipv4Addr> {
    let nodes = world.nodes.list();
    nodes.iter().flat_map(|node| node::addresses(node)).filter_map(|one| one.address.parse().ok()).collect()
}

fn is_within(ranges: &[AddressRange], address: Ipv4Addr) -> bool {
    ranges.iter().any(|range| range.addresses().contains(&address))
}

fn published(service: &Service) -> impl Iterator<Item = Ipv4Addr> {
    ingress(service).iter().filter_map(|point| point.ip.as_ref()?.parse().ok())
}

fn ready(address: Ipv4Addr) -> Balancer {
    let (ip, ip_mode) = (Some(address.to_string()), Some("VIP".to_owned()));
    Balancer::Ready(vec![LoadBalancerIngress { ip, ip_mode, ..LoadBalancerIngress::default() }])
}
