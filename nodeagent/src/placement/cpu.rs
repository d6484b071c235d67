//! The static CPU policy: it gives whole CPUs to one container each, packed into few sockets, NUMA nodes and cores.

use std::collections::{BTreeMap, BTreeSet};

use super::machine::Cpu;
use super::settings::{CpuOptions, Settings};
use super::{CpuSet, Hints, Machine, NodeMask, Seat, Taken};
use crate::pod::refusal::Refusal;

pub struct CpuPool {
    all: Vec<Cpu>,
    reserved: CpuSet,
    options: CpuOptions,
}

/// Names the group that a CPU belongs to.
type Level = fn(&Cpu) -> u16;
const SOCKET: Level = |cpu| cpu.socket;
const NODE: Level = |cpu| cpu.node;
const CACHE: Level = |cpu| cpu.cache;
const CORE: Level = |cpu| cpu.core;
const THREAD: Level = |cpu| cpu.id;

impl CpuPool {
    pub fn new(machine: &Machine, settings: &Settings, reserved_millis: u64) -> Result<Self, String> {
        let mut pool = Self {
            all: machine.cpus.clone(),
            reserved: settings.reserved_cpus.clone(),
            options: settings.cpu_options,
        };
        if pool.reserved.0.is_empty() {
            let count = reserved_millis.div_ceil(1000) as usize;
            if !(1..=pool.all.len()).contains(&count) {
                return Err(format!(
                    "cpuManagerPolicy static needs 1 to {} reserved CPUs: set reservedSystemCPUs, or cpu in kubeReserved or systemReserved",
                    pool.all.len()
                ));
            }
            pool.reserved = CpuSet(pool.pack(pool.all.clone(), count));
        }
        Ok(pool)
    }

    pub fn allocatable(&self) -> impl Iterator<Item = &Cpu> {
        self.all.iter().filter(|cpu| !self.reserved.0.contains(&cpu.id))
    }

    /// The CPUs of containers that have none of their own. It is never empty, which would mean all CPUs to a runtime.
    pub fn shared<'a>(&self, seats: impl Iterator<Item = &'a Seat>) -> CpuSet {
        let exclusive: BTreeSet<u16> = seats.flat_map(ids).collect();
        let mut shared: BTreeSet<u16> =
            self.allocatable().map(THREAD).filter(|id| !exclusive.contains(id)).collect();
        if !self.options.strict_reservation || shared.is_empty() {
            shared.extend(&self.reserved.0);
        }
        CpuSet(shared)
    }

    pub fn hints(&self, count: usize, taken: Taken<'_>) -> Hints {
        let (free, reusable) = (self.free(taken), taken.reusable(ids));
        let of_reusable: NodeMask = free.iter().filter(|cpu| reusable.contains(&cpu.id)).map(NODE).collect();
        let suffice =
            |cpus: &[Cpu], mask: NodeMask| cpus.iter().filter(|cpu| mask.has(cpu.node)).count() >= count;
        let nodes = self.all.iter().map(NODE).collect();
        Hints::new(
            nodes,
            |mask| suffice(&self.all, mask),
            |mask| mask.covers(of_reusable) && suffice(&free, mask),
        )
    }

    pub fn take(&self, count: usize, taken: Taken<'_>, near: Option<NodeMask>) -> Result<CpuSet, Refusal> {
        let (free, reusable) = (self.free(taken), taken.reusable(ids));
        self.check(count, free.len())?;
        // Reuse comes first: otherwise the pod would hold more CPUs than the scheduler has counted.
        let mut tiers: BTreeMap<(bool, bool), Vec<Cpu>> = BTreeMap::new();
        for cpu in free {
            let is_far = near.is_some_and(|mask| !mask.has(cpu.node));
            tiers.entry((!reusable.contains(&cpu.id), is_far)).or_default().push(cpu);
        }
        let mut chosen = BTreeSet::new();
        for tier in tiers.into_values() {
            let left = count - chosen.len();
            chosen.extend(self.spread(&tier, left).unwrap_or_else(|| self.pack(tier, left)));
        }
        Ok(CpuSet(chosen))
    }

    fn check(&self, count: usize, free: usize) -> Result<(), Refusal> {
        let threads = self.all.len() / sizes(&self.all, CORE).len();
        let misaligned =
            |why: String| Err(Refusal::new("SMTAlignmentError", format!("SMT Alignment Error: {why}")));
        if self.options.full_cores && !count.is_multiple_of(threads) {
            misaligned(format!("requested {count} cpus not multiple cpus per core = {threads}"))
        } else if count <= free {
            Ok(())
        } else if self.options.full_cores {
            let numbers = format!(
                "available physical CPUs = {free}, requested CPUs = {count}, CPUs per core = {threads}"
            );
            misaligned(format!("not enough free physical CPUs: {numbers}"))
        } else {
            let numbers = format!("requested={count}, available={free}");
            Err(Refusal::not_allocated(format!("not enough cpus available to satisfy request: {numbers}")))
        }
    }

    fn free(&self, taken: Taken<'_>) -> Vec<Cpu> {
        let busy = taken.busy(ids);
        let mut free: Vec<Cpu> = self.allocatable().filter(|cpu| !busy.contains(&cpu.id)).copied().collect();
        if self.options.full_cores {
            let (whole, left) = (sizes(&self.all, CORE), sizes(&free, CORE));
            free.retain(|cpu| left[&cpu.core] == whole[&cpu.core]);
        }
        free
    }

    /// Takes even shares from as few NUMA nodes as that needs, if the option asks for it and they have room.
    fn spread(&self, free: &[Cpu], count: usize) -> Option<BTreeSet<u16>> {
        let unit = if self.options.full_cores { self.all.len() / sizes(&self.all, CORE).len() } else { 1 };
        if !self.options.spreads_over_nodes || !count.is_multiple_of(unit) {
            return None;
        }
        let mut nodes: Vec<_> = sizes(free, NODE).into_iter().collect();
        nodes.sort_by_key(|(_, room)| std::cmp::Reverse(*room));
        let shares =
            |used: usize| (0..used).rev().map(move |extra| (count / unit + extra) / used * unit).zip(&nodes);
        let used = (1..=nodes.len()).find(|used| shares(*used).all(|(share, (_, room))| share <= *room))?;
        let of_node = |node| free.iter().filter(|cpu| cpu.node == node).copied().collect();
        Some(shares(used).flat_map(|(share, (node, _))| self.pack(of_node(*node), share)).collect())
    }

    /// Takes up to `count`: whole groups from the largest level down to single threads.
    fn pack(&self, mut free: Vec<Cpu>, count: usize) -> BTreeSet<u16> {
        let mut chosen = BTreeSet::new();
        for level in self.outer_levels() {
            chosen.extend(self.take_groups(&mut free, level, count - chosen.len()));
        }
        if self.options.aligns_by_cache {
            chosen.extend(self.take_groups(&mut free, CACHE, count - chosen.len()));
            let roomy = sizes(&free, CACHE).into_iter().filter(|(_, left)| *left >= count - chosen.len());
            if let Some((cache, _)) = roomy.min_by_key(|(_, left)| *left) {
                free.retain(|cpu| cpu.cache == cache);
            }
        }
        for level in [CORE, THREAD] {
            chosen.extend(self.take_groups(&mut free, level, count - chosen.len()));
        }
        chosen
    }

    /// Moves groups that are wholly free out of `free`. It starts in the fullest places, so that empty ones stay whole.
    fn take_groups(&self, free: &mut Vec<Cpu>, level: Level, most: usize) -> Vec<u16> {
        let [outer, inner] = self.outer_levels();
        let room = [outer, inner, CORE, THREAD].map(|level| (level, sizes(free, level)));
        free.sort_by_cached_key(|cpu| room.each_ref().map(|(level, left)| (left[&level(cpu)], level(cpu))));
        let (whole, left, mut chosen) = (sizes(&self.all, level), sizes(free, level), Vec::new());
        for group in free.iter().map(level).collect::<Vec<_>>() {
            if left[&group] == whole[&group] && chosen.len() + whole[&group] <= most {
                chosen.extend(free.extract_if(.., |cpu| level(cpu) == group).map(|cpu| cpu.id));
            }
        }
        chosen
    }

    /// A socket may hold several NUMA nodes, or the other way round.
    fn outer_levels(&self) -> [Level; 2] {
        if sizes(&self.all, SOCKET).len() < sizes(&self.all, NODE).len() {
            [SOCKET, NODE]
        } else {
            [NODE, SOCKET]
        }
    }
}

fn ids(seat: &Seat) -> impl Iterator<Item = u16> {
    seat.cpus.0.iter().copied()
}

fn sizes(cpus: &[Cpu], level: Level) -> BTreeMap<u16, usize> {
    let mut sizes = BTreeMap::new();
    cpus.iter().for_each(|cpu| *sizes.entry(level(cpu)).or_default() += 1);
    sizes
}
