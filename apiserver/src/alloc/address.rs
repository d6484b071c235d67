//! Cluster addresses: one per address family of the service.

use std::net::IpAddr;

use balsa_kinds::kinds::cluster_ips::{self, family_of};
use balsa_kinds::walk::{child, items, keep, set, text};
use balsa_schema::error::FieldError;
use bytes::Bytes;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::holdings::Held;
use super::pool::Addresses;
use super::{Allocator, Refusal, families, has_addresses, ranges};
use crate::cache::encode;
use crate::storage::Claims;

pub(super) const MANAGER_LABEL: &str = "ipaddress.kubernetes.io/managed-by";
pub(super) const MANAGER: &str = "ipallocator.k8s.io";

/// The addresses that a service holds claims on.
pub(super) fn held(service: &Value) -> Vec<String> {
    let listed = items(service, "/spec/clusterIPs").iter().filter_map(Value::as_str);
    let mut held: Vec<String> =
        listed.filter(|address| !matches!(*address, "" | "None")).map(str::to_owned).collect();
    let primary = text(service, "/spec/clusterIP");
    if held.is_empty() && !matches!(primary, "" | "None") {
        held.push(primary.to_owned());
    }
    held
}

pub(super) fn allocate(
    allocator: &Allocator,
    service: &mut Value,
    old: Option<&Value>,
    claims: &mut Claims,
) -> Result<(), Refusal> {
    let before = old.map(held).unwrap_or_default();
    if !has_addresses(service) {
        claims.release.extend(before.iter().map(|address| allocator.address_key(address)));
        return Ok(());
    }
    if old.is_some_and(|old| is_unchanged(service, old)) {
        return Ok(());
    }
    // As upstream, allocation comes before the validation of the other fields.
    let mut errors = cluster_ips::validate(service);
    if errors.is_empty() {
        errors.extend(old.iter().flat_map(|old| cluster_ips::validate_release(service, old)));
    }
    if !errors.is_empty() {
        return Err(Refusal::Fields(errors));
    }
    let configured: Vec<_> =
        allocator.config.service_ranges.iter().map(|range| family_of(range.addr())).collect();
    let families = families::settle(service, &configured).map_err(Refusal::Fields)?;
    // Validation refuses a changed address.
    if old.is_some_and(|old| !cluster_ips::validate_update(service, old).is_empty()) {
        return Ok(());
    }
    if text(service, "/spec/clusterIP") == "None" {
        set(child(service, "spec"), "clusterIPs", json!(["None"]));
        return Ok(());
    }
    let chosen = choose(allocator, service, &families, &before)?;
    let new = chosen.iter().filter(|address| !before.contains(address));
    claims.take.extend(new.map(|address| (allocator.address_key(address), claim(service, address))));
    let gone = before.iter().filter(|address| !chosen.contains(address));
    claims.release.extend(gone.map(|address| allocator.address_key(address)));
    set(child(service, "spec"), "clusterIP", chosen.first().cloned());
    set(child(service, "spec"), "clusterIPs", chosen);
    Ok(())
}

/// A service keeps its addresses and families when the cluster gains or loses a range.
fn is_unchanged(service: &Value, old: &Value) -> bool {
    let fields = ["type", "clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"];
    !items(old, "/spec/ipFamilies").is_empty()
        && fields.iter().all(|field| service["spec"][field] == old["spec"][field])
}

fn choose(
    allocator: &Allocator,
    service: &Value,
    families: &[&str],
    before: &[String],
) -> Result<Vec<String>, Refusal> {
    let (asked, holdings) = (held(service), allocator.holdings());
    let is_api =
        (text(service, "/metadata/namespace"), text(service, "/metadata/name")) == ("default", "kubernetes");
    let reserved = allocator.config.service_ranges.first().and_then(|range| Addresses::new(*range).first());
    let is_free = |address: IpAddr| {
        let name = address.to_string();
        (is_api || reserved != Some(address))
            && !holdings.contains(&Held::Address(name.as_str().into()))
            && !is_claimed(allocator, &name)
    };
    let one = |(index, family): (usize, &&str)| match asked.get(index) {
        Some(address) if before.contains(address) => Ok(address.clone()),
        Some(address) => fixed(&ranges::open(allocator, family), address, is_free).map_err(|why| {
            let detail = format!("failed to allocate IP {address}: {why}");
            Refusal::Field(FieldError::invalid("spec.clusterIPs", json!(asked), detail))
        }),
        None => free(&ranges::open(allocator, family), is_free).ok_or(Refusal::Exhausted("serviceIP")),
    };
    families.iter().enumerate().map(one).collect()
}

fn is_claimed(allocator: &Allocator, address: &str) -> bool {
    let kind = balsa_kinds::kinds::lookup("networking.k8s.io", "v1", "ipaddresses");
    kind.is_some_and(|kind| allocator.reader.object(kind, "", address).is_some())
        || allocator.was_lost(&allocator.address_key(address))
}

fn fixed(
    ranges: &[Addresses],
    address: &str,
    is_free: impl Fn(IpAddr) -> bool,
) -> Result<String, &'static str> {
    match address.parse().ok().filter(|address| ranges.iter().any(|range| range.contains(*address))) {
        Some(address) if is_free(address) => Ok(address.to_string()),
        Some(_) => Err("provided IP is already allocated"),
        None => Err("the provided network does not match the current range"),
    }
}

fn free(ranges: &[Addresses], is_free: impl Fn(IpAddr) -> bool) -> Option<String> {
    ranges.iter().find_map(|range| {
        let offset = range.bands().pick(|offset| is_free(range.at(offset)))?;
        Some(range.at(offset).to_string())
    })
}

/// The claim is an IPAddress object, so that people see who holds what.
fn claim(service: &Value, address: &str) -> Bytes {
    let family = if address.contains(':') { "IPv6" } else { "IPv4" };
    let mut object = json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "IPAddress",
        "metadata": {
            "name": address,
            "uid": uuid::Uuid::new_v4().to_string(),
            "labels": {
                "ipaddress.kubernetes.io/ip-family": family,
                MANAGER_LABEL: MANAGER,
            },
        },
        "spec": {
            "parentRef": {
                "resource": "services",
                "namespace": text(service, "/metadata/namespace"),
                "name": text(service, "/metadata/name"),
            },
        },
    });
    let made = json!({"creationTimestamp": Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string()});
    keep(&mut object["metadata"], &made, "creationTimestamp");
    encode::stored(&object)
}
