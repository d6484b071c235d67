//! The layout of the machine's CPUs and memory, from sysfs.

#![expect(clippy::disallowed_methods, reason = "its functions run at start-up")]

use std::collections::BTreeMap;
use std::path::Path;

use balsa_machinery::Quantity;

use super::{Amounts, CpuSet, NodeMask};

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Machine {
    /// Those that are online.
    pub cpus: Vec<Cpu>,
    /// The NUMA nodes that have CPUs or memory.
    pub nodes: BTreeMap<u16, NumaNode>,
}

/// A core, a cache and a socket have the number of their first CPU.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Cpu {
    pub id: u16,
    pub core: u16,
    pub cache: u16,
    pub socket: u16,
    pub node: u16,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct NumaNode {
    /// `memory` does not include the `hugepages-*`.
    pub memory: Amounts,
    pub distances: BTreeMap<u16, u32>,
}

impl Machine {
    /// `system` is `/sys/devices/system`. A kernel without NUMA has one node of `memory_bytes`. Blocks.
    pub fn read(system: &Path, memory_bytes: u64) -> Result<Self, String> {
        let online = system.join("cpu/online");
        let ids = list(&online)
            .ok_or_else(|| format!("{} does not list the CPUs: mount sysfs", online.display()))?;
        let mut cpus: Vec<Cpu> = ids.0.iter().map(|id| read_cpu(system, *id)).collect();
        let (all, mut nodes) = (list(&system.join("node/online")).unwrap_or_default(), BTreeMap::new());
        for &id in &all.0 {
            let folder = system.join(format!("node/node{id}"));
            let own = list(&folder.join("cpulist")).unwrap_or_default();
            cpus.iter_mut().filter(|cpu| own.0.contains(&cpu.id)).for_each(|cpu| cpu.node = id);
            let node = read_node(&folder, &all);
            if !own.0.is_empty() || node.memory.values().any(|bytes| *bytes > 0) {
                nodes.insert(id, node);
            }
        }
        if nodes.is_empty() {
            nodes.insert(
                0,
                NumaNode { memory: [("memory".to_owned(), memory_bytes)].into(), ..NumaNode::default() },
            );
        }
        Ok(Self { cpus, nodes })
    }

    pub fn all_nodes(&self) -> NodeMask {
        self.nodes.keys().copied().collect()
    }

    /// The sum over all pairs of these nodes.
    pub fn distance(&self, mask: NodeMask) -> u32 {
        let rows = mask.ids().filter_map(|id| self.nodes.get(&id));
        rows.flat_map(|node| mask.ids().filter_map(|id| node.distances.get(&id))).sum()
    }
}

fn read_cpu(system: &Path, id: u16) -> Cpu {
    let first = |file: &str| list(&system.join(format!("cpu/cpu{id}/{file}")))?.0.first().copied();
    let socket = first("topology/core_siblings_list").unwrap_or_default();
    let cache = first("cache/index3/shared_cpu_list").unwrap_or(socket);
    Cpu { id, core: first("topology/thread_siblings_list").unwrap_or(id), cache, socket, node: 0 }
}

fn read_node(folder: &Path, all: &CpuSet) -> NumaNode {
    let sizes = std::fs::read_dir(folder.join("hugepages")).into_iter().flatten().flatten();
    let mut memory: Amounts = sizes.filter_map(|size| read_huge_pages(&size.path())).collect();
    let info = text(&folder.join("meminfo"));
    let total = info.split_whitespace().skip_while(|word| *word != "MemTotal:").nth(1);
    let bytes = total.and_then(|kibibytes| kibibytes.parse::<u64>().ok()).unwrap_or_default() << 10;
    memory.insert("memory".to_owned(), bytes.saturating_sub(memory.values().sum()));
    let row = text(&folder.join("distance"));
    let distances = all.0.iter().copied().zip(row.split_whitespace().filter_map(|word| word.parse().ok()));
    NumaNode { memory, distances: distances.collect() }
}

fn read_huge_pages(folder: &Path) -> Option<(String, u64)> {
    let kibibytes = folder.file_name()?.to_str()?.strip_prefix("hugepages-")?.strip_suffix("kB")?;
    let page = kibibytes.parse::<u64>().ok()? << 10;
    let count: u64 = text(&folder.join("nr_hugepages")).trim().parse().ok()?;
    Some((format!("hugepages-{}", Quantity::from_bytes(page.cast_signed())), page * count))
}

fn list(path: &Path) -> Option<CpuSet> {
    std::fs::read_to_string(path).ok()?.parse().ok()
}

fn text(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_default()
}
