//! The networks that cluster addresses come from: those of the flag, then those of all ready ServiceCIDRs (KEP-1880).

use balsa_kinds::kinds::cluster_ips::family_of;
use balsa_kinds::kinds::lookup;
use balsa_kinds::walk::items;
use ipnet::IpNet;
use serde_json::Value;

use super::Allocator;
use super::pool::Addresses;

/// The flag's range needs no object, because the Service `kubernetes` is made first. Only a withdrawn object closes it.
pub(super) fn open(allocator: &Allocator, family: &str) -> Vec<Addresses> {
    let kind = lookup("networking.k8s.io", "v1", "servicecidrs").expect("ServiceCIDRs are in the table");
    let (ready, withdrawn): (Vec<Value>, Vec<Value>) =
        allocator.reader.objects(kind, "").iter().map(|object| object.value()).partition(is_ready);
    let of_flag = allocator.config.service_ranges.iter().copied();
    of_flag
        .filter(|range| !networks(&withdrawn).any(|closed| closed == *range))
        .chain(networks(&ready))
        .filter(|range| family_of(range.addr()) == family)
        .map(Addresses::new)
        .collect()
}

/// An object counts as ready until a condition says otherwise.
fn is_ready(object: &Value) -> bool {
    let denies = |condition: &Value| condition["type"] == "Ready" && condition["status"] != "True";
    object["metadata"]["deletionTimestamp"].is_null()
        && !items(object, "/status/conditions").iter().any(denies)
}

fn networks(objects: &[Value]) -> impl Iterator<Item = IpNet> {
    objects
        .iter()
        .flat_map(|object| items(object, "/spec/cidrs"))
        .filter_map(|text| text.as_str()?.parse().ok())
}
