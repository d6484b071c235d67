//! What ResourceClaims use: devices of a class, and the extended resource that the class stands for.
//!
//! A quota on `requests.example.com/gpu` counts pods that request it and claims for a class with that `extendedResourceName`.
//! The claim that the scheduler makes for such a pod is not counted a second time. Source: KEP-4381, KEP-5004.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde_json::Value;

use super::amounts::{Amounts, add, amount_of, greater};
use super::usage::{GroupResource, measure};
use crate::Quantity;
use crate::json::{flag, int, items, text};

pub const RESOURCE_CLAIMS: GroupResource<'static> =
    GroupResource { group: "resource.k8s.io", plural: "resourceclaims" };

/// Follows the name of a class.
pub(super) const DEVICES: &str = ".deviceclass.resource.k8s.io/devices";
/// Precedes the name of a class, in the extended resource that every class has.
pub(super) const IMPLICIT_RESOURCE: &str = "deviceclass.resource.kubernetes.io/";
const MADE_FOR_POD: &str = "resource.kubernetes.io/extended-resource-claim";
/// `allocationMode: All` counts as the most devices that an allocation can have.
const ALL_DEVICES: i64 = 32;

/// The device classes that have an `extendedResourceName`.
pub struct ExtendedResources {
    /// The two names in quotas, by class.
    names: BTreeMap<String, [String; 2]>,
}

impl ExtendedResources {
    pub fn of(classes: impl IntoIterator<Item = Value>) -> ExtendedResources {
        let names = classes.into_iter().filter_map(|class| {
            let (name, resource) =
                (text(&class, "/metadata/name"), text(&class, "/spec/extendedResourceName"));
            let names = [format!("requests.{resource}"), format!("requests.{IMPLICIT_RESOURCE}{name}")];
            (!resource.is_empty()).then(|| (name.to_owned(), names))
        });
        ExtendedResources { names: names.collect() }
    }

    /// Whether claims count towards this name of a quota, as pods do.
    pub fn has(&self, name: &str) -> bool {
        self.names.values().flatten().any(|known| known == name)
    }

    /// What the claims of one namespace use beyond what their pods are charged. `pod` finds a pod of it by name.
    pub fn used_by(&self, claims: &[Value], pod: impl Fn(&str) -> Option<Value>, now: Timestamp) -> Amounts {
        // A tenant can write any owner reference, so each pod pays for one claim only: the oldest that it may own.
        let mut claims: Vec<&Value> = claims.iter().collect();
        claims
            .sort_by_key(|claim| (text(claim, "/metadata/creationTimestamp"), text(claim, "/metadata/name")));
        let mut paying = BTreeSet::new();
        let mut total = Amounts::new();
        for claim in claims {
            let owner = owner(claim, &pod).filter(|pod| paying.insert(text(pod, "/metadata/uid").to_owned()));
            let paid = owner.map(|pod| measure(GroupResource { group: "", plural: "pods" }, &pod, now).usage);
            let paid = paid.unwrap_or_default();
            let mut used = self.of_claim(claim);
            used.iter_mut().for_each(|(name, amount)| *amount = *amount - amount_of(&paid, name));
            used.retain(|_, amount| *amount > Quantity::ZERO);
            add(&mut total, &used);
        }
        total
    }

    fn of_claim(&self, claim: &Value) -> Amounts {
        let mut used = Amounts::new();
        for (class, count) in by_class(claim) {
            let names = self.names.get(&class).into_iter().flatten();
            add(&mut used, &names.map(|name| (name.clone(), count)).collect());
        }
        used
    }
}

/// The devices of a claim under their names in quotas.
pub(super) fn devices(claim: &Value) -> Amounts {
    by_class(claim).into_iter().map(|(class, count)| (format!("{class}{DEVICES}"), count)).collect()
}

/// Of the alternatives of a request, the largest in each class counts.
fn by_class(claim: &Value) -> Amounts {
    let mut total = Amounts::new();
    for request in items(claim, "/spec/devices/requests") {
        let alternatives = items(request, "/firstAvailable").iter().chain(request.get("exactly"));
        let most = alternatives.fold(Amounts::new(), |most, one| {
            let is_all = text(one, "/allocationMode") == "All";
            let count = if is_all { ALL_DEVICES } else { int(one, "/count").unwrap_or(1) };
            greater(most, &[(text(one, "/deviceClassName").to_owned(), Quantity::from_units(count))].into())
        });
        add(&mut total, &most);
    }
    total
}

/// The pod for which the scheduler made the claim.
fn owner(claim: &Value, pod: &impl Fn(&str) -> Option<Value>) -> Option<Value> {
    let owner = items(claim, "/metadata/ownerReferences").iter().find(|owner| flag(owner, "/controller"))?;
    let is_pod = owner["apiVersion"] == "v1" && owner["kind"] == "Pod";
    if !is_pod || claim["metadata"]["annotations"][MADE_FOR_POD] != "true" {
        return None;
    }
    pod(text(owner, "/name")).filter(|pod| {
        let named = text(pod, "/status/extendedResourceClaimStatus/resourceClaimName");
        pod["metadata"]["uid"] == owner["uid"] && (named.is_empty() || named == text(claim, "/metadata/name"))
    })
}
