//! What one object uses, in the names of quotas, and which names concern it.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use super::amounts::{Amounts, Side, add, amounts, greater, of_container, of_pod};
use super::devices::{DEVICES, IMPLICIT_RESOURCE, devices};
use super::scope::Scoped;
use crate::Quantity;
use crate::json::{int, items, text};

/// A resource, whatever its version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupResource<'n> {
    /// `""` is the core group.
    pub group: &'n str,
    pub plural: &'n str,
}

/// An object as quotas see it.
pub struct Measured {
    pub(super) usage: Amounts,
    scoped: Scoped,
}

impl Measured {
    /// What the quota counts of it; nothing if it is out of the quota's scopes.
    pub fn counted_by(&self, quota: &Value) -> Option<&Amounts> {
        self.scoped.is_counted_by(quota).then_some(&self.usage)
    }
}

const STORAGE_CLASS: &str = ".storageclass.storage.k8s.io/";

/// Kinds of the core group that are also counted by their plain names.
const PLAIN_COUNTS: &[&str] = &["configmaps", "replicationcontrollers", "resourcequotas", "secrets"];

impl<'n> GroupResource<'n> {
    /// The resource whose objects are counted under that name of a quota, if it is a mere count.
    pub fn counted_as(name: &'n str) -> Option<GroupResource<'n>> {
        if PLAIN_COUNTS.contains(&name) {
            return Some(GroupResource { group: "", plural: name });
        }
        let resource = name.strip_prefix("count/")?;
        let (plural, group) = resource.split_once('.').unwrap_or((resource, ""));
        Some(GroupResource { group, plural })
    }

    /// `count/pods`, `count/deployments.apps`
    pub fn count_name(&self) -> String {
        let dot = if self.group.is_empty() { "" } else { "." };
        format!("count/{}{dot}{}", self.plural, self.group)
    }

    /// Whether its objects use what has that name in a quota.
    pub fn uses(&self, name: &str) -> bool {
        if name.starts_with("count/") {
            return name == self.count_name();
        }
        match (self.group, self.plural) {
            ("", "pods") => is_of_pods(name),
            ("", "services") => matches!(name, "services" | "services.nodeports" | "services.loadbalancers"),
            ("", "persistentvolumeclaims") => {
                let plain = name.split_once(STORAGE_CLASS).map_or(name, |(_, name)| name);
                matches!(plain, "persistentvolumeclaims" | "requests.storage")
            }
            ("resource.k8s.io", "resourceclaims") => name.ends_with(DEVICES),
            ("", plural) => PLAIN_COUNTS.contains(&plural) && name == plural,
            _ => false,
        }
    }
}

fn is_of_pods(name: &str) -> bool {
    let resource = name.strip_prefix("requests.").or_else(|| name.strip_prefix("limits.")).unwrap_or(name);
    match resource {
        "cpu" | "memory" | "ephemeral-storage" => true,
        "pods" => name == "pods",
        _ if name.starts_with("limits.") => false,
        _ if resource.starts_with(IMPLICIT_RESOURCE) => name.starts_with("requests."),
        _ => resource.starts_with("hugepages-") || (name.starts_with("requests.") && is_extended(resource)),
    }
}

/// `nvidia.com/gpu`: a resource of devices, not of Kubernetes.
pub fn is_extended(resource: &str) -> bool {
    resource.contains('/') && !resource.contains("kubernetes.io/")
}

/// `now` tells whether a pod that is being deleted should be gone.
pub fn measure(resource: GroupResource<'_>, object: &Value, now: Timestamp) -> Measured {
    let one = Quantity::from_units(1);
    let mut usage = Amounts::from([(resource.count_name(), one)]);
    let scoped = match (resource.group, resource.plural) {
        ("", "pods") => {
            if is_running(object, now) {
                usage.extend(of_running(object));
            }
            Scoped::pod(object)
        }
        ("", "services") => {
            usage.extend(of_service(object));
            Scoped::Other
        }
        ("", "persistentvolumeclaims") => {
            usage.extend(of_claim(object));
            Scoped::claim(object)
        }
        ("resource.k8s.io", "resourceclaims") => {
            usage.extend(devices(object));
            Scoped::Other
        }
        ("", plural) if PLAIN_COUNTS.contains(&plural) => {
            usage.insert(plural.to_owned(), one);
            Scoped::Other
        }
        _ => Scoped::Other,
    };
    Measured { usage, scoped }
}

/// A pod that has ended uses nothing, nor does one that should be gone and whose node cannot say so.
fn is_running(pod: &Value, now: Timestamp) -> bool {
    if matches!(text(pod, "/status/phase"), "Failed" | "Succeeded") {
        return false;
    }
    let deleted = text(pod, "/metadata/deletionTimestamp").parse::<Timestamp>().ok();
    let grace = int(pod, "/metadata/deletionGracePeriodSeconds").map(SignedDuration::from_secs);
    let end = deleted.zip(grace).and_then(|(deleted, grace)| deleted.checked_add(grace).ok());
    end.is_none_or(|end| now <= end)
}

fn of_running(pod: &Value) -> Amounts {
    let requests = total(pod, Side::Requests);
    let limits = total(pod, Side::Limits);
    let mut usage = Amounts::from([("pods".to_owned(), Quantity::from_units(1))]);
    for (name, amount) in &requests {
        let is_native = matches!(name.as_str(), "cpu" | "memory" | "ephemeral-storage");
        if is_native || name.starts_with("hugepages-") {
            usage.insert(name.clone(), *amount);
        }
        if is_of_pods(&format!("requests.{name}")) {
            usage.insert(format!("requests.{name}"), *amount);
        }
    }
    for name in ["cpu", "memory", "ephemeral-storage"] {
        if let Some(amount) = limits.get(name) {
            usage.insert(format!("limits.{name}"), *amount);
        }
    }
    usage
}

/// With the overhead of the runtime, and with what the node still grants while a resize is under way.
fn total(pod: &Value, side: Side) -> Amounts {
    let statuses =
        ["/status/containerStatuses", "/status/initContainerStatuses"].map(|list| items(pod, list));
    let sized = statuses.into_iter().flatten().filter(|status| status.get("resources").is_some());
    let statuses: BTreeMap<&str, &Value> = sized.map(|status| (text(status, "/name"), status)).collect();
    let is_refused = items(pod, "/status/conditions").iter().any(|condition| {
        text(condition, "/type") == "PodResizePending" && text(condition, "/reason") == "Infeasible"
    });
    let mut total = of_pod(pod, side, |container| match statuses.get(text(container, "/name")) {
        Some(status) if is_refused => granted(status, side),
        Some(status) => greater(of_container(container, side), &granted(status, side)),
        None => of_container(container, side),
    });
    let mut overhead = amounts(pod, "/spec/overhead");
    if side == Side::Limits {
        overhead.retain(|name, _| total.get(name).is_some_and(|limit| !limit.is_zero()));
    }
    add(&mut total, &overhead);
    total
}

fn granted(status: &Value, side: Side) -> Amounts {
    let actual = of_container(status, side);
    match side {
        Side::Requests => greater(actual, &amounts(status, "/allocatedResources")),
        Side::Limits => actual,
    }
}

fn of_service(service: &Value) -> Amounts {
    let ports = items(service, "/spec/ports");
    let with_node_port = || ports.iter().filter(|port| int(port, "/nodePort").unwrap_or(0) != 0).count();
    let has_own_choice = service.pointer("/spec/allocateLoadBalancerNodePorts") == Some(&Value::Bool(false));
    let (node_ports, balancers) = match text(service, "/spec/type") {
        "NodePort" => (ports.len(), 0),
        "LoadBalancer" if has_own_choice => (with_node_port(), 1),
        "LoadBalancer" => (ports.len(), 1),
        _ => (0, 0),
    };
    let count = |count: usize| Quantity::from_units(i64::try_from(count).unwrap_or(i64::MAX));
    Amounts::from([
        ("services".to_owned(), count(1)),
        ("services.nodeports".to_owned(), count(node_ports)),
        ("services.loadbalancers".to_owned(), count(balancers)),
    ])
}

/// The storage class of a claim. The annotation is older than the field, and counts more.
pub fn storage_class(claim: &Value) -> &str {
    let annotations = claim.pointer("/metadata/annotations");
    let annotated = annotations.and_then(|all| all.get("volume.beta.kubernetes.io/storage-class"));
    annotated.and_then(Value::as_str).unwrap_or_else(|| text(claim, "/spec/storageClassName"))
}

fn of_claim(claim: &Value) -> Amounts {
    let mut usage = Amounts::from([("persistentvolumeclaims".to_owned(), Quantity::from_units(1))]);
    let sizes = ["/spec/resources/requests", "/status/allocatedResources"];
    let size = sizes.iter().filter_map(|list| amounts(claim, list).remove("storage")).max();
    // 1.1Gi is no whole number of bytes.
    let size = size.map(Quantity::rounded_up);
    usage.extend(size.map(|size| ("requests.storage".to_owned(), size)));
    let class = storage_class(claim);
    if !class.is_empty() {
        let of_class: Amounts =
            usage.iter().map(|(name, amount)| (format!("{class}{STORAGE_CLASS}{name}"), *amount)).collect();
        usage.extend(of_class);
    }
    usage
}
