//! Adds up the resources that pods request and nodes offer.
//!
//! Source: the Kubernetes documentation: effective requests with init containers, sidecars (KEP-753), overhead, pod-level
//! resources (KEP-2837) and resizing (KEP-1287).

use std::collections::BTreeMap;

use balsa_controller_runtime::pod::condition;
use balsa_machinery::quantity::Quantity;
use k8s_openapi::api::core::v1::{Container, Pod, ResourceRequirements};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity as ApiQuantity;

use crate::limits::AMOUNT_MAX;

pub const CPU: &str = "cpu";
pub const MEMORY: &str = "memory";
pub const PODS: &str = "pods";

/// A container without a request counts for this much when nodes are compared: otherwise all such pods would land on one.
const GUESSES: [(&str, i128); 2] = [(CPU, 100), (MEMORY, 200 << 20)];

/// CPU in thousandths, all else in units. The amounts are wide enough that no sum of requests overflows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Resources {
    cpu: i128,
    memory: i128,
    others: BTreeMap<String, i128>,
}

type Quantities = BTreeMap<String, ApiQuantity>;

impl Resources {
    pub fn parse(quantities: Option<&Quantities>) -> Self {
        let mut resources = Self::default();
        resources.overwrite(quantities);
        resources
    }

    #[inline]
    pub fn get(&self, name: &str) -> i64 {
        let amount = match name {
            CPU => self.cpu,
            MEMORY => self.memory,
            _ => self.others.get(name).copied().unwrap_or(0),
        };
        amount.clamp(0, AMOUNT_MAX.into()) as i64
    }

    /// The amounts above zero.
    pub fn iter(&self) -> impl Iterator<Item = (&str, i64)> {
        let names = [CPU, MEMORY].into_iter().chain(self.others.keys().map(String::as_str));
        names.map(|name| (name, self.get(name))).filter(|(_, amount)| *amount > 0)
    }

    pub fn add(&mut self, other: &Self) {
        self.combine(other, |have, amount| have + amount);
    }

    pub fn subtract(&mut self, other: &Self) {
        self.combine(other, |have, amount| have - amount);
    }

    fn combine(&mut self, other: &Self, how: fn(i128, i128) -> i128) {
        for (name, amount) in other.iter() {
            let have = self.slot(name);
            *have = how(*have, amount.into());
        }
    }

    fn overwrite(&mut self, quantities: Option<&Quantities>) {
        for (name, quantity) in quantities.into_iter().flatten() {
            let quantity = parse(quantity);
            *self.slot(name) = if name == CPU { quantity.milli_value() } else { quantity.value() }.into();
        }
    }

    fn slot(&mut self, name: &str) -> &mut i128 {
        match name {
            CPU => &mut self.cpu,
            MEMORY => &mut self.memory,
            _ => self.others.entry(name.to_owned()).or_default(),
        }
    }
}

/// Validation admits no quantity that does not parse.
pub fn parse(quantity: &ApiQuantity) -> Quantity {
    Quantity::parse(&quantity.0).unwrap_or(Quantity::ZERO)
}

/// Whether the resource is a vendor's, such as `example.com/gpu`.
pub fn is_extended(name: &str) -> bool {
    name.contains('/') && !name.contains("kubernetes.io/")
}

pub fn is_sidecar(init: &Container) -> bool {
    init.restart_policy.as_deref() == Some("Always")
}

/// The resources that a pod needs to run.
pub fn requests(pod: &Pod) -> Resources {
    effective(pod, |container| held_by(container, pod))
}

/// The same with a guess for containers that ask for nothing, for comparing nodes.
pub fn compared_requests(pod: &Pod) -> Resources {
    effective(pod, |container| {
        let mut requests = held_by(container, pod);
        for (name, guess) in GUESSES {
            if asked(container.resources.as_ref()).is_none_or(|asked| !asked.contains_key(name)) {
                *requests.slot(name) = guess;
            }
        }
        requests
    })
}

fn asked(resources: Option<&ResourceRequirements>) -> Option<&Quantities> {
    resources?.requests.as_ref()
}

/// During a resize a container holds the larger of its present and its future request.
fn held_by(container: &Container, pod: &Pod) -> Resources {
    let wanted = Resources::parse(asked(container.resources.as_ref()));
    let lists =
        pod.status.iter().flat_map(|status| [&status.container_statuses, &status.init_container_statuses]);
    let status = lists.flatten().flatten().find(|status| status.name == container.name);
    let Some(status) = status.filter(|status| status.resources.is_some()) else { return wanted };
    let mut held = Resources::parse(asked(status.resources.as_ref()));
    held.combine(&Resources::parse(status.allocated_resources.as_ref()), i128::max);
    if condition(pod, "PodResizePending").is_none_or(|resize| resize.reason.as_deref() != Some("Infeasible"))
    {
        held.combine(&wanted, i128::max);
    }
    held
}

/// All containers and sidecars at once, or the hungriest moment of the start, plus the overhead.
fn effective(pod: &Pod, of: impl Fn(&Container) -> Resources) -> Resources {
    let mut total = Resources::default();
    let Some(spec) = &pod.spec else { return total };
    let mut start = Resources::default();
    for init in spec.init_containers.iter().flatten() {
        let mut moment = of(init);
        moment.add(&total);
        start.combine(&moment, i128::max);
        if is_sidecar(init) {
            total = moment;
        }
    }
    for container in &spec.containers {
        total.add(&of(container));
    }
    total.combine(&start, i128::max);
    total.overwrite(asked(spec.resources.as_ref()));
    total.add(&Resources::parse(spec.overhead.as_ref()));
    total
}
