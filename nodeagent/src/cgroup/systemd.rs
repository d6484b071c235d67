//! `cgroupDriver: systemd`: a pod's group is a transient slice with stock's name, made over D-Bus.
//!
//! systemd resets the files of its groups at every reload, so limits are properties of the slice and are never written directly.

use std::io;
use std::path::Path;

use tokio::process::Command;

use super::{CPU_PERIOD_MICROS, Hierarchy, PodLimits, weight_of_shares};
use crate::command;

/// The test of sd_booted(3).
pub fn is_running() -> bool {
    Path::new("/run/systemd/system").is_dir()
}

/// `/kubepods/poda-b` becomes `/kubepods.slice/kubepods-poda_b.slice`.
pub fn path(group: &str) -> String {
    let levels: Vec<&str> = group.trim_start_matches('/').split('/').collect();
    (1..=levels.len()).map(|depth| format!("/{}", unit(&levels[..depth].join("/")))).collect()
}

/// Makes the slice, or changes its limits.
pub async fn ensure(hierarchy: Hierarchy, group: &str, limits: &PodLimits) -> io::Result<()> {
    let (unit, properties) = (unit(group), properties(hierarchy, limits));
    let mut start = manager("StartTransientUnit", "ssa(sv)a(sa(sv))");
    if command::run(start.args([&unit, "replace"]).args(&properties).arg("0")).await.is_ok() {
        return Ok(());
    }
    command::run(manager("SetUnitProperties", "sba(sv)").args([&unit, "true"]).args(&properties)).await
}

pub async fn stop(group: &str) -> io::Result<()> {
    command::run(manager("StopUnit", "ss").args([&unit(group), "replace"])).await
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

/// An `a(sv)` in busctl's notation. The highest number means no limit.
fn properties(hierarchy: Hierarchy, limits: &PodLimits) -> Vec<String> {
    let quota =
        limits.cpu_quota_micros.map_or(u64::MAX, |quota| quota.saturating_mul(1_000_000 / CPU_PERIOD_MICROS));
    let (weight, memory) = match hierarchy {
        Hierarchy::V1 => (("CPUShares", limits.cpu_shares), "MemoryLimit"),
        Hierarchy::V2 | Hierarchy::Absent => {
            (("CPUWeight", weight_of_shares(limits.cpu_shares)), "MemoryMax")
        }
    };
    let all = [weight, ("CPUQuotaPerSecUSec", quota), (memory, limits.memory_bytes.unwrap_or(u64::MAX))];
    let words = all.iter().flat_map(|(name, value)| [(*name).to_owned(), "t".to_owned(), value.to_string()]);
    std::iter::once(all.len().to_string()).chain(words).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slices_have_stocks_names_and_the_pods_limits() {
        assert_eq!(
            path("/kubepods/burstable/poda-b"),
            "/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-poda_b.slice"
        );
        let limits = PodLimits { cpu_shares: 512, cpu_quota_micros: Some(50_000), memory_bytes: Some(4096) };
        let line = |hierarchy| properties(hierarchy, &limits).join(" ");
        assert_eq!(line(Hierarchy::V2), "3 CPUWeight t 20 CPUQuotaPerSecUSec t 500000 MemoryMax t 4096");
        assert_eq!(line(Hierarchy::V1), "3 CPUShares t 512 CPUQuotaPerSecUSec t 500000 MemoryLimit t 4096");
    }
}
