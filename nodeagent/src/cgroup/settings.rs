//! The settings of the cgroup tree: its root, the reserved resources, and where they are enforced.

use std::collections::BTreeMap;

use balsa_machinery::Quantity;

use super::Hierarchy;
use super::cpu_period::CpuPeriod;
use super::memory_qos::MemoryQos;
use crate::host::capacity::Reserved;

/// The kernel refuses a higher `pids.max`.
const MOST_PIDS: u64 = 1 << 22;

#[derive(Debug, Clone)]
pub struct Settings {
    /// Empty, or a path without a slash at its end.
    pub(crate) root: String,
    pub(crate) pod_pids: Option<u64>,
    pub(crate) limits_pods: bool,
    pub(crate) swap: super::swap::Behavior,
    pub(crate) cpu_period: Option<CpuPeriod>,
    pub(crate) memory_qos: MemoryQos,
    pub(crate) kube: Reservation,
    pub(crate) system: Reservation,
}

/// `kubeReserved` or `systemReserved`.
#[derive(Debug, Clone, Default)]
pub(crate) struct Reservation {
    pub amounts: Reserved,
    pub pids: u64,
    /// The operator's group of these daemons.
    pub cgroup: String,
    pub enforced: Option<Enforced>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Enforced {
    Cpu,
    All,
}

impl Default for Settings {
    fn default() -> Self {
        let (kube, system, swap, cpu_period, memory_qos) = Default::default();
        Self {
            root: String::new(),
            pod_pids: None,
            limits_pods: true,
            swap,
            cpu_period,
            memory_qos,
            kube,
            system,
        }
    }
}

impl Settings {
    pub(crate) fn set_root(&mut self, text: &str) -> Result<(), String> {
        if text.contains('.') {
            return Err(format!("{text} has a dot; write a slice without .slice"));
        }
        self.root = parse_path(text)?;
        Ok(())
    }

    pub(crate) fn set_pod_pids(&mut self, count: i64) {
        self.pod_pids = (count > 0).then(|| count.cast_unsigned().min(MOST_PIDS));
    }

    /// Takes the words of `enforceNodeAllocatable`.
    pub(crate) fn enforce(&mut self, words: &[String]) -> Result<(), String> {
        (self.limits_pods, self.kube.enforced, self.system.enforced) = (false, None, None);
        for word in words {
            let (reservation, enforced) = match word.as_str() {
                "none" | "" if words.len() == 1 => continue,
                "pods" => {
                    self.limits_pods = true;
                    continue;
                }
                "kube-reserved" => (&mut self.kube, Enforced::All),
                "kube-reserved-compressible" => (&mut self.kube, Enforced::Cpu),
                "system-reserved" => (&mut self.system, Enforced::All),
                "system-reserved-compressible" => (&mut self.system, Enforced::Cpu),
                _ => {
                    return Err(format!(
                        "{word}: give pods, kube-reserved[-compressible] and system-reserved[-compressible], or none alone"
                    ));
                }
            };
            if reservation.enforced.replace(enforced).is_some() {
                return Err(format!("{word}: name each reservation once"));
            }
        }
        Ok(())
    }

    pub(crate) fn check(&self) -> Result<(), String> {
        for (name, reservation) in [("kube", &self.kube), ("system", &self.system)] {
            if reservation.enforced.is_some() && reservation.cgroup.is_empty() {
                return Err(format!("enforceNodeAllocatable has {name}-reserved: set {name}ReservedCgroup"));
            }
        }
        self.memory_qos.check()
    }

    pub(crate) fn on_host(mut self, hierarchy: Hierarchy, allocatable_bytes: i64) -> Self {
        self.memory_qos.allocatable_bytes = allocatable_bytes.cast_unsigned();
        if self.memory_qos.is_in_use() && hierarchy != Hierarchy::V2 {
            tracing::warn!(
                "memoryThrottlingFactor and memoryReservationPolicy have no effect: boot with cgroup v2"
            );
            self.memory_qos = MemoryQos::default();
        }
        self
    }
}

impl Reservation {
    /// Replaces the amounts, here and in the node's `total`.
    pub fn set_amounts(
        &mut self,
        list: &BTreeMap<String, String>,
        total: &mut Reserved,
    ) -> Result<(), String> {
        let (mut new, mut pids) = (Reserved::default(), 0);
        for (resource, text) in list {
            let amount =
                Quantity::parse(text).ok().filter(|it| (0..i64::MAX / 4).contains(&it.milli_value()));
            let amount =
                amount.ok_or_else(|| format!("{resource}={text}: give a quantity such as 100m or 1Gi"))?;
            match resource.as_str() {
                "cpu" => new.cpu_millis = amount.milli_value(),
                "memory" => new.memory_bytes = amount.value(),
                "ephemeral-storage" => new.ephemeral_storage_bytes = amount.value(),
                "pid" => pids = amount.value().cast_unsigned(),
                other => {
                    return Err(format!(
                        "{other}: only cpu, memory, ephemeral-storage and pid can be reserved"
                    ));
                }
            }
        }
        total.cpu_millis += new.cpu_millis - self.amounts.cpu_millis;
        total.memory_bytes += new.memory_bytes - self.amounts.memory_bytes;
        total.ephemeral_storage_bytes += new.ephemeral_storage_bytes - self.amounts.ephemeral_storage_bytes;
        (self.amounts, self.pids) = (new, pids);
        Ok(())
    }

    pub fn set_cgroup(&mut self, text: &str) -> Result<(), String> {
        parse_path(text).map(|path| self.cgroup = path)
    }
}

fn parse_path(text: &str) -> Result<String, String> {
    let is_name = |name: &str| {
        name.starts_with(|c: char| c.is_ascii_alphanumeric())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.@".contains(c))
    };
    let levels = text.split('/').filter(|name| !name.is_empty());
    let path: Option<String> = levels.map(|name| is_name(name).then(|| format!("/{name}"))).collect();
    path.ok_or_else(|| format!("{text:?} is not the path of a cgroup, such as /a/b"))
}
