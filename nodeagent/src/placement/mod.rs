//! Places containers on CPUs, memory and NUMA nodes.
//! Source: the CPU, memory and topology managers (KEP-3570, 1769, 693).
//!
//! In: the settings, the machine's layout, and the seats that are taken. Out: a container's [`Seat`], or a refusal.
//! Only `Machine::read` does I/O; `devices` stores the seats and puts them in force.
//! Invariant: a seat is taken until its pod ends. Later containers of the same pod reuse that of an init container.

mod cpu;
mod cpu_set;
mod hints;
mod machine;
mod memory;
mod need;
pub mod settings;

#[cfg(test)]
pub(crate) mod placement_test;

use k8s_openapi::api::core::v1::{Container, Pod};

use crate::pod::facts::{self, QosClass};
use crate::pod::refusal::Refusal;
use cpu::CpuPool;
pub(crate) use cpu_set::CpuSet;
pub(crate) use hints::{Hints, NodeMask};
pub(crate) use machine::Machine;
use memory::MemoryPool;
pub(crate) use need::{Amounts, Need, Seat, Taken};
use settings::{CpuPolicy, MemoryPolicy, Scope, Settings, TopologyPolicy};

/// The default places nothing.
#[derive(Default)]
pub(crate) struct Placement {
    settings: Settings,
    pub machine: Machine,
    pub cpus: Option<CpuPool>,
    pub memory: Option<MemoryPool>,
}

/// The part of the node's capacity that is not allocatable.
pub(crate) struct Withheld {
    pub cpu_millis: u64,
    pub memory_bytes: u64,
}

impl Placement {
    pub fn new(settings: &Settings, machine: Machine, withheld: &Withheld) -> Result<Self, String> {
        settings.check(&machine)?;
        let cpus = (settings.cpu_policy == CpuPolicy::Static)
            .then(|| CpuPool::new(&machine, settings, withheld.cpu_millis));
        let memory = (settings.memory_policy == MemoryPolicy::Static)
            .then(|| MemoryPool::new(&machine, &settings.reserved_memory, withheld.memory_bytes));
        Ok(Self { settings: settings.clone(), cpus: cpus.transpose()?, memory: memory.transpose()?, machine })
    }

    /// The exclusive CPUs and memory that the container is due. The caller adds its devices.
    pub fn need(&self, pod: &Pod, container: &Container) -> Need {
        let is_init = facts::init_containers(pod).iter().any(|init| init.name == container.name);
        let is_passing = is_init && !facts::is_sidecar(container);
        let mut need = Need { container: container.name.clone(), is_passing, ..Need::default() };
        if !is_eligible(pod) {
            return need;
        }
        let resources = container.resources.as_ref();
        let millis = facts::limit(resources, "cpu").map_or(0, |cpu| cpu.milli_value());
        if self.cpus.is_some() && millis % 1000 == 0 {
            need.cpus = usize::try_from(millis / 1000).unwrap_or_default();
        }
        if self.memory.is_some() {
            need.memory = Need::limits(container, memory::is_kind);
        }
        need
    }

    pub fn aligns_whole_pods(&self) -> bool {
        self.settings.scope == Scope::Pod
    }

    /// The NUMA nodes to take the need from; `None`: any. `devices` is not evaluated without a policy.
    pub fn align(
        &self,
        need: &Need,
        taken: Taken<'_>,
        devices: impl Iterator<Item = Hints>,
    ) -> Result<Option<NodeMask>, Refusal> {
        if self.settings.topology_policy == TopologyPolicy::None {
            return Ok(None);
        }
        let cpus = self.cpus.iter().filter(|_| need.cpus > 0).map(|pool| pool.hints(need.cpus, taken));
        let memory = self
            .memory
            .iter()
            .filter(|_| !need.memory.is_empty())
            .map(|pool| pool.hints(&need.memory, taken));
        let all: Vec<Hints> = devices.chain(cpus).chain(memory).collect();
        if all.is_empty() {
            return Ok(None);
        }
        hints::merge(&all, &self.machine, &self.settings).map(Some).ok_or_else(|| {
            Refusal::new("TopologyAffinityError", "Resources cannot be allocated with Topology locality")
        })
    }

    /// A seat without its devices.
    pub fn seat(&self, need: &Need, taken: Taken<'_>, near: Option<NodeMask>) -> Result<Seat, Refusal> {
        let mut seat =
            Seat { container: need.container.clone(), is_passing: need.is_passing, ..Seat::default() };
        if let Some(pool) = &self.cpus {
            seat.cpus = pool.take(need.cpus, taken, near)?;
        }
        if let Some(pool) = self.memory.as_ref().filter(|_| !need.memory.is_empty()) {
            seat.memory_nodes = pool.take(&need.memory, taken, near)?;
            seat.memory = need.memory.clone();
        }
        Ok(seat)
    }

    /// A seat never changes, so a Guaranteed pod cannot resize a resource that has a static policy.
    pub fn check_resize(&self, allocated: &Pod, asked: &Pod) -> Result<(), Refusal> {
        let changes = |name: &str| {
            let amount =
                |it: &Container| facts::request(it.resources.as_ref(), name).map(|it| it.milli_value());
            is_eligible(allocated)
                && !facts::all_containers(allocated).map(amount).eq(facts::all_containers(asked).map(amount))
        };
        let policy = if self.cpus.is_some() && changes("cpu") {
            "CPU Manager policy \"static\""
        } else if self.memory.is_some() && changes("memory") {
            "Memory Manager policy \"Static\""
        } else {
            return Ok(());
        };
        Err(Refusal::new(
            "Infeasible",
            format!("Resize is infeasible for Guaranteed Pods alongside {policy}"),
        ))
    }
}

/// As in stock, a pod with pod-level resources gets nothing exclusive.
fn is_eligible(pod: &Pod) -> bool {
    let of_pod = facts::spec(pod).resources.as_ref();
    facts::qos_class(pod) == QosClass::Guaranteed
        && ["cpu", "memory"].iter().all(|name| facts::request(of_pod, name).is_none())
}
