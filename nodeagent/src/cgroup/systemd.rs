//! `cgroupDriver: systemd`: a pod's group is a transient slice with stock's name, made over D-Bus.
//!
//! systemd resets the files of its groups at every reload, so limits are properties of the slice and are never written directly.

use std::io;
use std::path::Path;

use tokio::process::Command;

use super::swap::Behavior;
use super::{CPU_PERIOD_MICROS, Hierarchy, Limit, weight_of_shares};
use crate::command;

/// The test of sd_booted(3).
#[expect(clippy::disallowed_methods, reason = "it runs at start-up")]
pub fn is_running() -> bool {
    Path::new("/run/systemd/system").is_dir()
}

/// `/kubepods/poda-b` becomes `/kubepods.slice/kubepods-poda_b.slice`.
pub fn path(group: &str) -> String {
    let levels: Vec<&str> = group.trim_start_matches('/').split('/').collect();
    (1..=levels.len()).map(|depth| format!("/{}", unit(&levels[..depth].join("/")))).collect()
}

/// Makes the slice, or changes its limits.
pub async fn ensure(hierarchy: Hierarchy, path: &str, limits: &[Limit]) -> io::Result<()> {
    let (unit, properties) = (last_unit(path), properties(hierarchy, limits));
    let mut start = manager("StartTransientUnit", "ssa(sv)a(sa(sv))");
    if command::run(start.args([unit, "replace"]).args(&properties).arg("0")).await.is_ok() {
        return Ok(());
    }
    command::run(manager("SetUnitProperties", "sba(sv)").args([unit, "true"]).args(&properties)).await
}

pub async fn stop(path: &str) -> io::Result<()> {
    command::run(manager("StopUnit", "ss").args([last_unit(path), "replace"])).await
}

fn last_unit(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

fn unit(group: &str) -> String {
    format!("{}.slice", group.trim_start_matches('/').replace('-', "_").replace('/', "-"))
}

fn manager(method: &str, signature: &str) -> Command {
    let mut busctl = Command::new("busctl");
    busctl.args(["call", "org.freedesktop.systemd1", "/org/freedesktop/systemd1"]);
    busctl.args(["org.freedesktop.systemd1.Manager", method, signature]);
    busctl
}

/// `None` for a controller that systemd leaves alone. The highest number means no limit.
pub fn property(hierarchy: Hierarchy, limit: Limit) -> Option<(&'static str, u64)> {
    let is_v1 = hierarchy == Hierarchy::V1;
    Some(match limit {
        Limit::CpuShares(shares) if is_v1 => ("CPUShares", shares),
        Limit::CpuShares(shares) => ("CPUWeight", weight_of_shares(shares)),
        Limit::CpuQuotaMicros(quota) => {
            ("CPUQuotaPerSecUSec", quota.unwrap_or(u64::MAX).saturating_mul(1_000_000 / CPU_PERIOD_MICROS))
        }
        Limit::CpuPeriod(period) => ("CPUQuotaPeriodUSec", period.0),
        Limit::CpuQuotaPer(quota, period) => {
            ("CPUQuotaPerSecUSec", quota.saturating_mul(1_000_000).div_ceil(period.0))
        }
        Limit::MemoryMin(bytes) => ("MemoryMin", bytes),
        Limit::MemoryLow(bytes) => ("MemoryLow", bytes),
        Limit::MemoryHigh(bytes) => ("MemoryHigh", bytes.unwrap_or(u64::MAX)),
        Limit::MemoryBytes(bytes) => {
            (if is_v1 { "MemoryLimit" } else { "MemoryMax" }, bytes.unwrap_or(u64::MAX))
        }
        Limit::Pids(count) => ("TasksMax", count.unwrap_or(u64::MAX)),
        Limit::Swap(Behavior::NoSwap) if !is_v1 => ("MemorySwapMax", 0),
        Limit::Swap(Behavior::LimitedSwap) if !is_v1 => ("MemorySwapMax", u64::MAX),
        Limit::Swap(_) | Limit::HugePageBytes(..) => return None,
    })
}

/// An `a(sv)` in busctl's notation.
fn properties(hierarchy: Hierarchy, limits: &[Limit]) -> Vec<String> {
    let all: Vec<_> = limits.iter().filter_map(|limit| property(hierarchy, *limit)).collect();
    let words = all.iter().flat_map(|(name, value)| [(*name).to_owned(), "t".to_owned(), value.to_string()]);
    std::iter::once(all.len().to_string()).chain(words).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cgroup::PodLimits;

    #[test]
    fn slices_have_stocks_names_and_the_pods_limits() {
        assert_eq!(
            path("/kubepods/burstable/poda-b"),
            "/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-poda_b.slice"
        );
        let limits = PodLimits { cpu_shares: 512, cpu_quota_micros: Some(50_000), memory_bytes: Some(4096) };
        assert_eq!(properties(Hierarchy::V2, &[Limit::Pids(Some(9))]).join(" "), "1 TasksMax t 9");
        let line = |hierarchy| properties(hierarchy, &limits.to_list()).join(" ");
        assert_eq!(line(Hierarchy::V2), "3 CPUWeight t 20 CPUQuotaPerSecUSec t 500000 MemoryMax t 4096");
        assert_eq!(line(Hierarchy::V1), "3 CPUShares t 512 CPUQuotaPerSecUSec t 500000 MemoryLimit t 4096");
    }
}
