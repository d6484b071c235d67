//! One limit of a group, and the files that hold it in each hierarchy. Pure.

use balsa_machinery::quota::{self, Side};
use balsa_wire::cri::LinuxContainerResources;
use k8s_openapi::api::core::v1::{Container, Pod};

use super::cpu_period::CpuPeriod;
use super::swap::{self, Behavior};
use super::{CPU_PERIOD_MICROS, Hierarchy, PodLimits, Settings, Tree, weight_of_shares};
use crate::host::huge_pages::PageSize;
use crate::pod::resources::with_overhead;

/// `None` lifts a limit that was set before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Limit {
    CpuShares(u64),
    /// In the default period.
    CpuQuotaMicros(Option<u64>),
    CpuPeriod(CpuPeriod),
    CpuQuotaPer(u64, CpuPeriod),
    MemoryBytes(Option<u64>),
    /// Only cgroup v2 has this and the next two.
    MemoryMin(u64),
    MemoryLow(u64),
    MemoryHigh(Option<u64>),
    Pids(Option<u64>),
    Swap(Behavior),
    HugePageBytes(PageSize, u64),
}

impl PodLimits {
    pub(crate) fn to_list(&self) -> Vec<Limit> {
        vec![
            Limit::CpuShares(self.cpu_shares),
            Limit::CpuQuotaMicros(self.cpu_quota_micros),
            Limit::MemoryBytes(self.memory_bytes),
        ]
    }
}

impl Limit {
    pub(super) fn controller(self) -> &'static str {
        match self {
            Self::CpuShares(_) | Self::CpuQuotaMicros(_) | Self::CpuPeriod(_) | Self::CpuQuotaPer(..) => {
                "cpu"
            }
            Self::MemoryBytes(_)
            | Self::MemoryMin(_)
            | Self::MemoryLow(_)
            | Self::MemoryHigh(_)
            | Self::Swap(_) => "memory",
            Self::Pids(_) => "pids",
            Self::HugePageBytes(..) => "hugetlb",
        }
    }

    /// Whether pods may run on a kernel that lacks the file.
    pub(super) fn is_optional(self) -> bool {
        matches!(
            self,
            Self::CpuQuotaMicros(None)
                | Self::MemoryBytes(None)
                | Self::MemoryMin(_)
                | Self::MemoryLow(_)
                | Self::MemoryHigh(_)
                | Self::Pids(None)
                | Self::Swap(_)
                | Self::HugePageBytes(..)
        )
    }

    /// The name of the file and its content.
    pub(super) fn file(self, hierarchy: Hierarchy) -> (String, String) {
        let or = |limit: Option<u64>, none: &str| limit.map_or(none.to_owned(), |limit| limit.to_string());
        let is_v1 = hierarchy == Hierarchy::V1;
        let (name, value) = match self {
            Self::CpuShares(shares) if is_v1 => ("cpu.shares", shares.to_string()),
            Self::CpuShares(shares) => ("cpu.weight", weight_of_shares(shares).to_string()),
            // A new group has our period already.
            Self::CpuQuotaMicros(quota) if is_v1 => ("cpu.cfs_quota_us", or(quota, "-1")),
            Self::CpuQuotaMicros(quota) => ("cpu.max", format!("{} {CPU_PERIOD_MICROS}", or(quota, "max"))),
            Self::CpuPeriod(CpuPeriod(period)) if is_v1 => ("cpu.cfs_period_us", period.to_string()),
            Self::CpuPeriod(CpuPeriod(period)) => ("cpu.max", format!("max {period}")),
            Self::CpuQuotaPer(quota, _) if is_v1 => ("cpu.cfs_quota_us", quota.to_string()),
            Self::CpuQuotaPer(quota, CpuPeriod(period)) => ("cpu.max", format!("{quota} {period}")),
            Self::MemoryMin(bytes) => ("memory.min", bytes.to_string()),
            Self::MemoryLow(bytes) => ("memory.low", bytes.to_string()),
            Self::MemoryHigh(bytes) => ("memory.high", or(bytes, "max")),
            Self::MemoryBytes(bytes) if is_v1 => ("memory.limit_in_bytes", or(bytes, "-1")),
            Self::MemoryBytes(bytes) => ("memory.max", or(bytes, "max")),
            // Version 1 cannot limit swap alone. The groups of containers inherit this value.
            Self::Swap(_) if is_v1 => ("memory.swappiness", "0".to_owned()),
            Self::Swap(behavior) => (swap::FILE, or((behavior == Behavior::NoSwap).then_some(0), "max")),
            Self::Pids(count) => ("pids.max", or(count, "max")),
            Self::HugePageBytes(size, bytes) => {
                let ending = if is_v1 { "limit_in_bytes" } else { "max" };
                return (format!("hugetlb.{}.{ending}", size.kernel_name()), bytes.to_string());
            }
        };
        (name.to_owned(), value)
    }
}

impl Settings {
    /// The limits of the pod's group that follow a resize.
    pub(crate) fn pod_limits(&self, pod: &Pod, mut limits: PodLimits) -> Vec<Limit> {
        let quota = self.cpu_period.and_then(|period| Some(period.limits(limits.cpu_quota_micros.take()?)));
        let mut list = limits.to_list();
        list.extend(quota.into_iter().flatten());
        if self.memory_qos.is_in_use() {
            list.extend(self.memory_qos.of_pod(pod, limits.memory_bytes));
        }
        list
    }

    /// Applies the node's settings to the resources that follow from a container's spec.
    pub(crate) async fn adjust(
        &self,
        tree: &Tree,
        pod: &Pod,
        container: &Container,
        resources: &mut LinuxContainerResources,
    ) {
        self.swap.limit(tree, pod, container, resources).await;
        if let Some(period) = self.cpu_period {
            period.apply(resources);
        }
        let qos = self.memory_qos.of_container(pod, container);
        resources.unified.extend(qos.into_iter().map(|limit| limit.file(Hierarchy::V2)));
    }
}

/// The limits of the pod's group that no resize changes. A pod gets only the huge pages that it requests.
pub(crate) fn fixed_limits(pod: &Pod, settings: &Settings, pools: &[(PageSize, i64)]) -> Vec<Limit> {
    let huge_pages = pools.iter().filter(|(_, bytes)| *bytes > 0).map(|(size, _)| {
        let requested = quota::amount_of(&with_overhead(pod, Side::Requests), &size.resource());
        Limit::HugePageBytes(*size, requested.value().cast_unsigned())
    });
    huge_pages.chain([Limit::Pids(settings.pod_pids), Limit::Swap(settings.swap)]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_hierarchies_are_told_the_same() {
        for (limit, v1, v2) in [
            (Limit::CpuShares(512), "cpu.shares 512", "cpu.weight 20"),
            (Limit::CpuShares(2), "cpu.shares 2", "cpu.weight 1"),
            (Limit::CpuQuotaMicros(Some(50_000)), "cpu.cfs_quota_us 50000", "cpu.max 50000 100000"),
            (Limit::CpuQuotaMicros(None), "cpu.cfs_quota_us -1", "cpu.max max 100000"),
            (Limit::CpuPeriod(CpuPeriod(9000)), "cpu.cfs_period_us 9000", "cpu.max max 9000"),
            (Limit::CpuQuotaPer(2000, CpuPeriod(9000)), "cpu.cfs_quota_us 2000", "cpu.max 2000 9000"),
            (Limit::MemoryBytes(Some(4096)), "memory.limit_in_bytes 4096", "memory.max 4096"),
            (Limit::MemoryBytes(None), "memory.limit_in_bytes -1", "memory.max max"),
            (Limit::Swap(Behavior::NoSwap), "memory.swappiness 0", "memory.swap.max 0"),
            (Limit::Pids(None), "pids.max max", "pids.max max"),
            (Limit::HugePageBytes(PageSize(2 << 20), 0), "hugetlb.2MB.limit_in_bytes 0", "hugetlb.2MB.max 0"),
        ] {
            let files = [Hierarchy::V1, Hierarchy::V2].map(|hierarchy| limit.file(hierarchy));
            assert_eq!(files.map(|(name, value)| format!("{name} {value}")), [v1, v2]);
        }
    }
}
