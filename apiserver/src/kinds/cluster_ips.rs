//! The rules for `clusterIPs`, `ipFamilies` and `ipFamilyPolicy` of a Service that hold in every cluster (KEP-563).
//!
//! [`crate::alloc`] has those that depend on the cluster's ranges.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde_json::{Value, json};

use super::address::ip;
use super::check::Errors;
use super::cursor::{Cursor, judge};
use super::service::has_cluster_ip;
use super::walk::{items, keep, set, text};

pub(crate) const FAMILIES: [&str; 2] = ["IPv4", "IPv6"];
pub(crate) const SINGLE_STACK: &str = "SingleStack";
/// The lists with one entry per family, and what errors call an entry.
const LISTS: [(&str, &str); 2] = [("clusterIPs", "cluster IP"), ("ipFamilies", "IP family")];

pub(crate) fn family_of(address: IpAddr) -> &'static str {
    FAMILIES[usize::from(address.is_ipv6())]
}

/// The single address is the first of the list. Each gets its canonical text, which is the name of its claim.
pub(super) fn default(spec: &mut Value) {
    let first = items(spec, "/clusterIPs").first().cloned();
    if let Some(first) = first.filter(|_| text(spec, "/clusterIP").is_empty()) {
        set(spec, "clusterIP", first);
    }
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
    if spec["clusterIP"] != before["clusterIP"] && spec["clusterIPs"] == before["clusterIPs"] {
        let only = json!([spec["clusterIP"]]);
        set(spec, "clusterIPs", only);
    }
}

pub(crate) fn validate(service: &Value) -> Errors {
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
            if list.value[0] != primary {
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
        return list.invalid("may only hold up to 2 values");
    }
    if list.value[0] == "None" {
        if list.len() > 1 {
            list.invalid("'None' must be the first and only value");
        }
        return;
    }
    let mut previous = None;
    for (index, address) in list.items().enumerate() {
        address.name(ip);
        let Ok(family) = address.text().parse().map(family_of) else { return };
        if previous.replace(family) == Some(family) {
            list.invalid("may specify no more than one IP for each IP family");
        }
        if let Some(wanted) = FAMILIES.into_iter().find(|other| *other != family && families[index] == *other)
        {
            address.invalid(format!("expected an {wanted} value as indicated by `ipFamilies[{index}]`"));
        }
    }
}

/// A second address may come and go, but no address changes.
pub(crate) fn validate_update(new: &Value, old: &Value) -> Errors {
    if !has_cluster_ip(old) || !has_cluster_ip(new) {
        return Vec::new();
    }
    judge(new, |new| {
        let spec = new.at("spec");
        let (addresses, policy) = (spec.at("clusterIPs"), spec.at("ipFamilyPolicy"));
        for (address, before) in addresses.items().zip(items(old, "/spec/clusterIPs")) {
            if address.value != before {
                return address.invalid_as(addresses.value.clone(), "may not change once set");
            }
        }
        for (list, entry) in LISTS {
            if policy.text() != SINGLE_STACK
                && spec.at(list).len() < items(old, &format!("/spec/{list}")).len()
            {
                policy.invalid(format!("must be 'SingleStack' to release the secondary {entry}"));
            }
        }
    })
}
