//! Converts CPU quotas from the default period to `cpuCFSQuotaPeriod`.

use std::time::Duration;

use balsa_wire::cri::LinuxContainerResources;

use super::{CPU_PERIOD_MICROS, Limit};

/// The kernel's bounds. The lower one applies to quotas too.
const LEAST_MICROS: u64 = 1000;
const MOST_MICROS: u64 = 1_000_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CpuPeriod(pub(super) u64);

impl CpuPeriod {
    /// Returns `None` for the default, which needs no conversion.
    pub fn new(period: Duration) -> Result<Option<Self>, String> {
        match u64::try_from(period.as_micros()) {
            Ok(0 | CPU_PERIOD_MICROS) => Ok(None),
            Ok(micros @ LEAST_MICROS..=MOST_MICROS) => Ok(Some(Self(micros))),
            _ => Err("give a duration from 1ms to 1s".to_owned()),
        }
    }

    fn convert(self, quota: u64) -> u64 {
        (quota.saturating_mul(self.0) / CPU_PERIOD_MICROS).max(LEAST_MICROS)
    }

    /// The group's quota must be lifted first, because cgroup v1 checks each write against the groups below.
    pub(super) fn limits(self, quota: u64) -> [Limit; 2] {
        [Limit::CpuPeriod(self), Limit::CpuQuotaPer(self.convert(quota), self)]
    }

    pub(super) fn apply(self, resources: &mut LinuxContainerResources) {
        if resources.cpu_quota > 0 {
            resources.cpu_quota = self.convert(resources.cpu_quota.cast_unsigned()).cast_signed();
            resources.cpu_period = self.0.cast_signed();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quota_keeps_its_share_of_the_period() {
        let period = |millis| CpuPeriod::new(Duration::from_millis(millis));
        assert!(period(100) == Ok(None) && period(1001).is_err());
        for (cpu_quota, expected) in [(50_000, (5000, 10_000)), (1000, (1000, 10_000)), (0, (0, 0))] {
            let mut resources = LinuxContainerResources { cpu_quota, ..Default::default() };
            period(10).unwrap().unwrap().apply(&mut resources);
            assert_eq!((resources.cpu_quota, resources.cpu_period), expected);
        }
    }
}
