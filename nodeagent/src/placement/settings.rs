//! The flags and `KubeletConfiguration` fields of the CPU, memory and topology managers.

use std::collections::BTreeMap;
use std::time::Duration;

use balsa_base::flags::duration;
use balsa_machinery::Quantity;
use clap::ValueEnum;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity as RawQuantity;
use serde::Deserialize;
use serde_json::Value;

use super::{Amounts, CpuSet, Machine, memory};
use crate::config_file::{is_default, typed};
use crate::host::capacity::Reserved;
use crate::limits;

#[derive(Debug, Clone, Default)]
pub struct Settings {
    pub(super) cpu_policy: CpuPolicy,
    pub(super) cpu_options: CpuOptions,
    pub(super) reserved_cpus: CpuSet,
    pub(crate) reconcile_period: Option<Duration>,
    pub(super) memory_policy: MemoryPolicy,
    pub(super) reserved_memory: BTreeMap<u16, Amounts>,
    pub(super) topology_policy: TopologyPolicy,
    pub(super) topology_options: TopologyOptions,
    pub(super) scope: Scope,
}

#[derive(Debug, Clone, clap::Args)]
pub struct PlacementFlags {
    /// With static, containers of Guaranteed pods that request whole CPUs get exclusive CPUs [default: none]
    #[arg(long, value_name = "POLICY")]
    cpu_manager_policy: Option<CpuPolicy>,
    /// Options of the static CPU policy, such as full-pcpus-only=true,strict-cpu-reservation=true
    #[arg(long, value_name = "OPTIONS", value_parser = |text: &str| CpuOptions::parse(pairs(text)))]
    cpu_manager_policy_options: Option<CpuOptions>,
    /// How long to wait before retrying a failed update of a container's CPU set [default: 10s]
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    cpu_manager_reconcile_period: Option<Duration>,
    /// CPUs reserved for the system, such as 0-1. Overrides cpu in --kube-reserved and --system-reserved
    #[arg(long, value_name = "CPUS")]
    reserved_cpus: Option<CpuSet>,
    /// With Static, the memory of Guaranteed pods is pinned to NUMA nodes [default: None]
    #[arg(long, value_name = "POLICY")]
    memory_manager_policy: Option<MemoryPolicy>,
    /// Memory reserved for the system on each NUMA node, such as 0:memory=1Gi;1:memory=2Gi
    #[arg(long, value_name = "AMOUNTS", value_delimiter = ';', value_parser = Reservation::parse)]
    reserved_memory: Vec<Reservation>,
    /// How strictly to align CPUs, memory and devices on the same NUMA nodes [default: none]
    #[arg(long, value_name = "POLICY")]
    topology_manager_policy: Option<TopologyPolicy>,
    /// Options of the topology policy, such as prefer-closest-numa-nodes=true
    #[arg(long, value_name = "OPTIONS", value_parser = |text: &str| TopologyOptions::parse(pairs(text)))]
    topology_manager_policy_options: Option<TopologyOptions>,
    /// Whether NUMA alignment applies to each container or to the whole pod [default: container]
    #[arg(long, value_name = "SCOPE")]
    topology_manager_scope: Option<Scope>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, ValueEnum, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum CpuPolicy {
    #[default]
    None,
    Static,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, ValueEnum, Deserialize)]
#[value(rename_all = "verbatim")]
pub(super) enum MemoryPolicy {
    #[default]
    None,
    Static,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, ValueEnum, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum TopologyPolicy {
    #[default]
    None,
    BestEffort,
    Restricted,
    SingleNumaNode,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, ValueEnum, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Scope {
    #[default]
    Container,
    Pod,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct CpuOptions {
    pub full_cores: bool,
    pub strict_reservation: bool,
    pub aligns_by_cache: bool,
    pub spreads_over_nodes: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct TopologyOptions {
    pub prefers_closest: bool,
    most_nodes: Option<usize>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Reservation {
    #[serde(default)]
    numa_node: u16,
    limits: BTreeMap<String, RawQuantity>,
}

impl PlacementFlags {
    /// Must run after all else that sets `reserved`. Returns warnings about settings that have no effect.
    pub(crate) fn apply(
        &self,
        settings: &mut Settings,
        reserved: &mut Reserved,
    ) -> Result<Vec<String>, String> {
        settings.cpu_policy = self.cpu_manager_policy.unwrap_or(settings.cpu_policy);
        settings.cpu_options = self.cpu_manager_policy_options.unwrap_or(settings.cpu_options);
        settings.reconcile_period = self.cpu_manager_reconcile_period.or(settings.reconcile_period);
        settings.memory_policy = self.memory_manager_policy.unwrap_or(settings.memory_policy);
        settings.topology_policy = self.topology_manager_policy.unwrap_or(settings.topology_policy);
        settings.topology_options = self.topology_manager_policy_options.unwrap_or(settings.topology_options);
        settings.scope = self.topology_manager_scope.unwrap_or(settings.scope);
        if !self.reserved_memory.is_empty() {
            settings.reserved_memory =
                by_node(self.reserved_memory.clone()).map_err(|why| format!("--reserved-memory: {why}"))?;
        }
        if let Some(cpus) = &self.reserved_cpus {
            settings.reserved_cpus = cpus.clone();
        }
        if !settings.reserved_cpus.0.is_empty() {
            reserved.cpu_millis = settings.reserved_cpus.0.len() as i64 * 1000;
        }
        Ok(settings.without_effect().collect())
    }
}

impl Settings {
    /// Returns false for a field that belongs to another part or has its zero value.
    pub(crate) fn apply_field(&mut self, name: &str, value: &Value) -> Result<bool, String> {
        let wrong = |why: String| format!("field {name}: {why}");
        let text = || typed::<String>(name, value);
        match name {
            // Here "0" is a CPU and not a zero value.
            "reservedSystemCPUs" => self.reserved_cpus = text()?.parse().map_err(wrong)?,
            _ if is_default(value) => return Ok(false),
            "cpuManagerPolicy" => self.cpu_policy = typed(name, value)?,
            "cpuManagerPolicyOptions" => {
                self.cpu_options = CpuOptions::parse(typed(name, value)?).map_err(wrong)?
            }
            "cpuManagerReconcilePeriod" => {
                self.reconcile_period = Some(duration::parse(&text()?).map_err(|why| wrong(why.to_string()))?)
            }
            "memoryManagerPolicy" => self.memory_policy = typed(name, value)?,
            "reservedMemory" => self.reserved_memory = by_node(typed(name, value)?).map_err(wrong)?,
            "topologyManagerPolicy" => self.topology_policy = typed(name, value)?,
            "topologyManagerPolicyOptions" => {
                self.topology_options = TopologyOptions::parse(typed(name, value)?).map_err(wrong)?
            }
            "topologyManagerScope" => self.scope = typed(name, value)?,
            _ => return Ok(false),
        }
        Ok(true)
    }

    pub(crate) fn needs_layout(&self) -> bool {
        self.cpu_policy == CpuPolicy::Static || !self.reserved_cpus.0.is_empty() || self.chooses_nodes()
    }

    pub(super) fn check(&self, machine: &Machine) -> Result<(), String> {
        let online = CpuSet(machine.cpus.iter().map(|cpu| cpu.id).collect());
        if !self.reserved_cpus.0.is_subset(&online.0) {
            return Err(format!(
                "reservedSystemCPUs is {}: choose among this machine's CPUs {online}",
                self.reserved_cpus
            ));
        }
        let (count, allowed) =
            (machine.nodes.len(), self.topology_options.most_nodes.unwrap_or(limits::NUMA_NODES_DEFAULT));
        if self.chooses_nodes()
            && (count > limits::NUMA_NODES || count > machine.all_nodes().width() as usize)
        {
            return Err(format!(
                "the memory and topology managers serve up to {} NUMA nodes with numbers below 64: turn them off on this machine",
                limits::NUMA_NODES
            ));
        }
        if self.topology_policy != TopologyPolicy::None && count > allowed {
            return Err(format!(
                "this machine has {count} NUMA nodes: raise max-allowable-numa-nodes in topologyManagerPolicyOptions"
            ));
        }
        Ok(())
    }

    fn chooses_nodes(&self) -> bool {
        self.memory_policy == MemoryPolicy::Static || self.topology_policy != TopologyPolicy::None
    }

    fn without_effect(&self) -> impl Iterator<Item = String> {
        let is_unaligned = self.topology_policy == TopologyPolicy::None;
        let fields = [
            (
                "cpuManagerPolicyOptions",
                self.cpu_policy == CpuPolicy::None && self.cpu_options != CpuOptions::default(),
            ),
            ("reservedMemory", self.memory_policy == MemoryPolicy::None && !self.reserved_memory.is_empty()),
            ("topologyManagerScope", is_unaligned && self.scope == Scope::Pod),
            (
                "topologyManagerPolicyOptions",
                is_unaligned && self.topology_options != TopologyOptions::default(),
            ),
        ];
        let idle = fields.into_iter().filter(|(_, is_idle)| *is_idle);
        idle.map(|(name, _)| format!("{name} has no effect while the policy of its manager is none"))
    }
}

impl CpuOptions {
    fn parse(pairs: BTreeMap<String, String>) -> Result<Self, String> {
        let mut options = Self::default();
        for (name, value) in &pairs {
            match name.as_str() {
                "full-pcpus-only" => options.full_cores = switch(name, value)?,
                "distribute-cpus-across-numa" => options.spreads_over_nodes = switch(name, value)?,
                "strict-cpu-reservation" => options.strict_reservation = switch(name, value)?,
                "prefer-align-cpus-by-uncorecache" => options.aligns_by_cache = switch(name, value)?,
                _ => {
                    let known = "full-pcpus-only, distribute-cpus-across-numa, strict-cpu-reservation and prefer-align-cpus-by-uncorecache";
                    return Err(format!("{name} is not supported; the options are {known}"));
                }
            }
        }
        Ok(options)
    }
}

impl TopologyOptions {
    fn parse(pairs: BTreeMap<String, String>) -> Result<Self, String> {
        let mut options = Self::default();
        for (name, value) in &pairs {
            match name.as_str() {
                "prefer-closest-numa-nodes" => options.prefers_closest = switch(name, value)?,
                "max-allowable-numa-nodes" => {
                    options.most_nodes = Some(value.parse().map_err(|_| format!("{name} must be a number"))?)
                }
                _ => {
                    let known = "prefer-closest-numa-nodes and max-allowable-numa-nodes";
                    return Err(format!("{name} is not supported; the options are {known}"));
                }
            }
        }
        Ok(options)
    }
}

impl Reservation {
    fn parse(text: &str) -> Result<Self, &'static str> {
        let parts = text.split_once(':').and_then(|(node, limits)| Some((node.trim().parse().ok()?, limits)));
        let (numa_node, limits) = parts.ok_or("write it as 0:memory=1Gi")?;
        Ok(Self {
            numa_node,
            limits: pairs(limits).into_iter().map(|(kind, size)| (kind, RawQuantity(size))).collect(),
        })
    }
}

fn by_node(reservations: Vec<Reservation>) -> Result<BTreeMap<u16, Amounts>, String> {
    let mut nodes: BTreeMap<u16, Amounts> = BTreeMap::new();
    for Reservation { numa_node, limits } in reservations {
        for (kind, RawQuantity(size)) in limits {
            let bytes = Quantity::parse(&size)
                .ok()
                .map(|it| it.value())
                .filter(|bytes| *bytes > 0 && memory::is_kind(&kind));
            let bytes = bytes
                .ok_or_else(|| format!("{kind}={size} is not a positive amount of memory or huge pages"))?;
            if nodes.entry(numa_node).or_default().insert(kind.clone(), bytes.cast_unsigned()).is_some() {
                return Err(format!("{kind} of NUMA node {numa_node} is given twice"));
            }
        }
    }
    Ok(nodes)
}

fn pairs(text: &str) -> BTreeMap<String, String> {
    let pairs = text.split_terminator(',').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    pairs.map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned())).collect()
}

fn switch(name: &str, value: &str) -> Result<bool, String> {
    value.to_lowercase().parse().map_err(|_| format!("{name} must be true or false"))
}
