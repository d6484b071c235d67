//! Processor time and memory of the machine, and the short form of `/stats/summary`.

use std::time::Duration;

use procfs::{Current, CurrentSI};
use serde_json::Value;

use super::snapshot::Snapshot;
use super::summary::render;
use crate::runtime::{Result, Runtime};

/// The summary for `only_cpu_and_memory`, which reads no cgroups and no disks.
pub async fn summary(runtime: &dyn Runtime, node_name: &str) -> Result<Value> {
    let mut snapshot = Snapshot::of_runtime(runtime).await?;
    snapshot.pods.values_mut().flat_map(|pod| pod.containers.values_mut()).for_each(|it| it.disk = None);
    Ok(render(&snapshot, node_name))
}

/// Time in which the processors of the machine did something, since it started.
pub fn busy() -> Option<Duration> {
    let cpu = procfs::KernelStats::current().ok()?.total;
    let busy = [cpu.user_duration(), cpu.nice_duration(), cpu.system_duration()];
    let more = [cpu.irq_duration(), cpu.softirq_duration(), cpu.steal_duration()];
    Some(busy.into_iter().chain(more.into_iter().flatten()).sum())
}

/// Memory of the machine that cannot be had at once, and the rest; bytes.
pub fn memory() -> Option<(u64, u64)> {
    let memory = procfs::Meminfo::current().ok()?;
    let available = memory.mem_available?;
    Some((memory.mem_total.saturating_sub(available), available))
}
