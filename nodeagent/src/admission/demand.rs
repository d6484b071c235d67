//! The resources and host ports that a pod takes from its node.

use std::collections::BTreeMap;

use balsa_machinery::Quantity;
use balsa_machinery::quota::{self, Side};
use k8s_openapi::api::core::v1::{Node, Pod};

use crate::pod::facts::{self, QosClass};

const CRITICAL_PRIORITY: i32 = 2_000_000_000;

#[derive(Debug, Clone)]
pub struct Demand {
    /// Millicores for `cpu`, whole units otherwise. Includes one of `pods`.
    amounts: BTreeMap<String, i64>,
    ports: Vec<HostPort>,
    priority: Option<i32>,
    pub is_critical: bool,
    pub class: QosClass,
}

#[derive(Debug, Clone)]
struct HostPort {
    number: i32,
    protocol: String,
    /// `None` stands for all addresses.
    address: Option<String>,
}

/// A resource of which the node has too little.
#[derive(Debug)]
pub struct Shortage {
    pub resource: String,
    pub requested: i64,
    pub used: i64,
    pub capacity: i64,
}

impl Demand {
    pub fn of(pod: &Pod) -> Self {
        let value = serde_json::to_value(pod).unwrap_or_default();
        let mut total = quota::of_pod(&value, Side::Requests, |container| {
            // No API server has defaulted the requests of a static pod to its limits.
            let mut amounts = quota::of_container(container, Side::Limits);
            amounts.extend(quota::of_container(container, Side::Requests));
            amounts
        });
        quota::add(&mut total, &quota::amounts(&value, "/spec/overhead"));
        total.retain(|name, _| !crate::devices::is_claimed(pod, name));
        total.insert("pods".to_owned(), Quantity::from_units(1));
        let priority = facts::spec(pod).priority;
        Self {
            amounts: total.iter().map(|(name, amount)| (name.clone(), in_units(name, *amount))).collect(),
            ports: host_ports(pod),
            priority,
            is_critical: facts::is_static(pod) || priority >= Some(CRITICAL_PRIORITY),
            class: facts::qos_class(pod),
        }
    }

    pub fn amount(&self, resource: &str) -> i64 {
        self.amounts.get(resource).copied().unwrap_or_default()
    }

    /// The first resource, in stock's order, that does not suffice beside `others`. An extended resource that the node does
    /// not list is managed for the cluster as a whole.
    pub fn shortage(&self, others: &[&Demand], node: Option<&Node>) -> Option<Shortage> {
        let allocatable = node?.status.as_ref()?.allocatable.as_ref()?;
        let names = ["pods", "cpu", "memory"].into_iter().chain(self.amounts.keys().map(String::as_str));
        names.filter(|name| allocatable.contains_key(*name) || !quota::is_extended(name)).find_map(|name| {
            let capacity = facts::quantity(Some(allocatable), name).map_or(0, |all| in_units(name, all));
            let used = others.iter().map(|other| other.amount(name)).fold(0, i64::saturating_add);
            let requested = self.amount(name);
            (requested > 0 && requested > capacity.saturating_sub(used)).then(|| Shortage {
                resource: name.to_owned(),
                requested,
                used,
                capacity,
            })
        })
    }

    /// Only the resources that grow: a pod may shrink on a node that is overcommitted.
    pub fn where_above(&self, old: &Demand) -> Self {
        let mut grown = self.clone();
        grown.amounts.retain(|name, amount| *amount > old.amount(name));
        grown
    }

    pub fn shares_a_port(&self, other: &Demand) -> bool {
        self.ports.iter().any(|port| other.ports.iter().any(|taken| port.overlaps(taken)))
    }

    pub fn outranks(&self, other: &Demand) -> bool {
        !other.is_critical || self.priority.zip(other.priority).is_some_and(|(own, theirs)| own > theirs)
    }
}

impl HostPort {
    fn overlaps(&self, other: &Self) -> bool {
        let addresses = self.address.as_ref().zip(other.address.as_ref());
        self.number == other.number
            && self.protocol == other.protocol
            && addresses.is_none_or(|(a, b)| a == b)
    }
}

fn in_units(resource: &str, amount: Quantity) -> i64 {
    if resource == "cpu" { amount.milli_value() } else { amount.value() }
}

fn host_ports(pod: &Pod) -> Vec<HostPort> {
    let sidecars = facts::init_containers(pod).iter().filter(|container| facts::is_sidecar(container));
    let ports = sidecars.chain(facts::containers(pod)).flat_map(|container| container.ports.iter().flatten());
    let taken = ports.map(|port| HostPort {
        number: if facts::uses_host_network(pod) { port.container_port } else { port.host_port.unwrap_or(0) },
        protocol: port.protocol.clone().unwrap_or_else(|| "TCP".to_owned()),
        address: port.host_ip.clone().filter(|address| !matches!(address.as_str(), "" | "0.0.0.0")),
    });
    taken.filter(|port| port.number > 0).collect()
}
