//! The rules for `clusterIPs`, `ipFamilies` and `ipFamilyPolicy` of a Service that hold in every cluster (KEP-563).
//!
//! `balsa_apiserver::alloc` has those that depend on the cluster's ranges.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde_json::{Value, json};

use super::address::{ip, one_per_family, parse_ip};
use super::cursor::{Cursor, judge};
use super::service::has_cluster_ip;
use crate::check::Errors;
use crate::walk::{items, keep, remove, set, text};

pub const FAMILIES: [&str; 2] = ["IPv4", "IPv6"];
pub const SINGLE_STACK: &str = "SingleStack";
/// The lists with one entry per family, and what errors call an entry.
const LISTS: [(&str, &str); 2] = [("clusterIPs", "cluster IP"), ("ipFamilies", "IP family")];

pub fn family_of(address: IpAddr) -> &'static str {
    FAMILIES[usize::from(address.is_ipv6())]
}

/// Each address gets its canonical text, which is the name of its claim.
pub(super) fn default(spec: &mut Value) {
    let canonical = |address: &mut Value| {
        if let Some(parsed) = address.as_str().and_then(|text| text.parse::<IpAddr>().ok()) {
            *address = json!(parsed);
        }
    };
    spec.get_mut("clusterIP").into_iter().for_each(canonical);
    spec.get_mut("clusterIPs").and_then(Value::as_array_mut).into_iter().flatten().for_each(canonical);
}

/// Fields that the client left out keep their values. `SingleStack` alone is enough to give up the second family.
pub(super) fn prepare_update(spec: &mut Value, before: &Value) {
    if text(spec, "/clusterIP").is_empty() {
        keep(spec, before, "clusterIP");
    }
    if spec.get("ipFamilyPolicy").is_none() {
        keep(spec, before, "ipFamilyPolicy");
    }
    for (list, _) in LISTS {
        if items(spec, &format!("/{list}")).is_empty() {
            keep(spec, before, list);
        }
        if spec["ipFamilyPolicy"] == SINGLE_STACK
            && spec[list] == before[list]
            && let Some(Value::Array(entries)) = spec.get_mut(list)
        {
            entries.truncate(1);
        }
    }
    follow_primary(spec, before);
}

/// Older clients know only `clusterIP`, so a change of that field alone changes the list too.
fn follow_primary(spec: &mut Value, before: &Value) {
    if spec["clusterIP"] == before["clusterIP"] || spec["clusterIPs"] != before["clusterIPs"] {
        return;
    }
    match spec.get("clusterIP").cloned() {
        Some(primary) => set(spec, "clusterIPs", json!([primary])),
        None => drop(remove(spec, "clusterIPs")),
    }
}

/// A Service that becomes an ExternalName loses the fields that the client has left as they were.
pub(super) fn drop_unchanged(spec: &mut Value, before: &Value) {
    follow_primary(spec, before);
    let is_list_kept = spec["clusterIPs"].is_null() || spec["clusterIPs"] == before["clusterIPs"];
    if spec["clusterIP"] == before["clusterIP"] && is_list_kept {
        remove(spec, "clusterIP");
        remove(spec, "clusterIPs");
    }
    for field in ["ipFamilies", "ipFamilyPolicy"] {
        if spec[field] == before[field] {
            remove(spec, field);
        }
    }
}

pub fn validate(service: &Value) -> Errors {
    judge(service, |root| {
        let spec = root.at("spec");
        if !has_cluster_ip(service) {
            return spec
                .forbid_all(&["ipFamilies", "ipFamilyPolicy"], "may not be set for ExternalName services");
        }
        let families = spec.at("ipFamilies");
        let mut seen = BTreeSet::new();
        for family in families.items() {
            family.one_of(&FAMILIES);
            if !seen.insert(family.text()) {
                family.duplicate(family.text());
            }
        }
        spec.at("ipFamilyPolicy").optional_one_of(&["PreferDualStack", "RequireDualStack", SINGLE_STACK]);
        let (list, primary) = (spec.at("clusterIPs"), spec.text_of("clusterIP"));
        if !list.is_empty() {
            if primary.is_empty() {
                list.invalid("must be empty when `clusterIP` is not specified");
            } else if list.value[0] != primary {
                list.invalid("first value must match `clusterIP`");
            }
            addresses(list, families.value);
        } else if !primary.is_empty() {
            addresses(list.holding(&json!([primary])), families.value);
        }
    })
}

fn addresses(list: Cursor, families: &Value) {
    if list.len() > 2 {
        list.invalid("may only hold up to 2 values");
    }
    let is_headless = list.value[0] == "None";
    if is_headless && list.len() > 1 {
        list.invalid("'None' must be the first and only value");
    }
    let is_valid =
        list.passes(|list| list.items().skip(is_headless.into()).for_each(|address| address.name(ip)));
    if is_headless || !is_valid {
        return;
    }
    one_per_family(list, list.items().map(|address| parse_ip(address.text())), "IP");
    for (index, address) in list.items().enumerate() {
        let family = parse_ip(address.text()).map(family_of);
        if let Some(wanted) =
            FAMILIES.into_iter().find(|other| Some(*other) != family && families[index] == *other)
        {
            address.invalid(format!("expected an {wanted} value as indicated by `ipFamilies[{index}]`"));
        }
    }
}

/// A second address may come and go, but no address changes.
pub fn validate_update(new: &Value, old: &Value) -> Errors {
    if !has_cluster_ip(old) || !has_cluster_ip(new) {
        return Vec::new();
    }
    judge(new, |new| {
        let addresses = new.at("spec.clusterIPs");
        let mut pairs = addresses.items().zip(items(old, "/spec/clusterIPs"));
        if let Some((address, _)) = pairs.find(|(address, before)| address.value != *before) {
            address.invalid_as(addresses.value.clone(), "may not change once set");
        }
    })
}

/// Only `SingleStack` gives up the second family.
pub fn validate_release(new: &Value, old: &Value) -> Errors {
    judge(new, |new| {
        let spec = new.at("spec");
        let policy = spec.at("ipFamilyPolicy");
        for (list, entry) in LISTS {
            if policy.text() != SINGLE_STACK && spec.at(list).len() < items(&old["spec"][list], "").len() {
                policy.invalid(format!("must be 'SingleStack' to release the secondary {entry}"));
            }
        }
    })
}
