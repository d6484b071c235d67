//! The fields of a `KubeletConfiguration` that concern resources.

use std::time::Duration;

use balsa_base::flags::duration;
use balsa_machinery::Quantity;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::cgroup::cpu_period::CpuPeriod;
use crate::config::{NodeConfig, Protection};
use crate::host::thresholds::Thresholds;
use crate::image_gc::Policy;

/// Returns whether the field is one of these. An error does not name the field.
pub fn apply_field(name: &str, value: &Value, config: &mut NodeConfig) -> Result<bool, String> {
    let Protection { eviction, image_gc, cgroups, shutdown, .. } = &mut config.resources;
    shutdown.is_configured |= name.starts_with("shutdownGracePeriod");
    match name {
        "evictionSoft" => eviction.soft = Thresholds::from_signals(&read(value)?)?,
        "evictionSoftGracePeriod" => eviction.set_soft_grace(&read(value)?)?,
        "evictionMaxPodGracePeriod" => eviction.max_pod_grace_seconds = read(value)?,
        "evictionMinimumReclaim" => eviction.minimum_reclaim = Thresholds::from_signals(&read(value)?)?,
        "imageGCHighThresholdPercent" if value != 0 => image_gc.high_percent = read(value)?,
        "imageGCLowThresholdPercent" => image_gc.low_percent = read(value)?,
        "imageMinimumGCAge" => image_gc.minimum_age = period(value)?.unwrap_or(Policy::default().minimum_age),
        "imageMaximumGCAge" => image_gc.maximum_age = period(value)?,
        "containerLogMaxSize" => config.log_rotation.max_bytes = bytes(value)?,
        "containerLogMaxFiles" => config.log_rotation.max_files = read(value)?,
        "kubeReserved" => cgroups.kube.set_amounts(&read(value)?, &mut config.reserved)?,
        "systemReserved" => cgroups.system.set_amounts(&read(value)?, &mut config.reserved)?,
        "kubeReservedCgroup" => cgroups.kube.set_cgroup(&read::<String>(value)?)?,
        "systemReservedCgroup" => cgroups.system.set_cgroup(&read::<String>(value)?)?,
        "enforceNodeAllocatable" => cgroups.enforce(&read::<Vec<_>>(value)?)?,
        "cgroupRoot" => cgroups.set_root(&read::<String>(value)?)?,
        "podPidsLimit" => cgroups.set_pod_pids(read(value)?),
        "memorySwap" if !crate::config_file::is_default(value) => {
            cgroups.swap = read(&value["swapBehavior"])?
        }
        "cpuCFSQuotaPeriod" => cgroups.cpu_period = CpuPeriod::new(period(value)?.unwrap_or_default())?,
        "memoryThrottlingFactor" if value.as_f64() != Some(0.) => {
            cgroups.memory_qos.set_throttling_factor(read(value)?)?
        }
        "memoryReservationPolicy" if value != "" => cgroups.memory_qos.policy = read(value)?,
        "cgroupsPerQOS" if value == true => {}
        "localStorageCapacityIsolation" => eviction.enforces_storage_limits = read(value)?,
        "shutdownGracePeriod" => shutdown.total = period(value)?.unwrap_or_default(),
        "shutdownGracePeriodCriticalPods" => shutdown.critical = period(value)?.unwrap_or_default(),
        "shutdownGracePeriodByPodPriority" => shutdown.by_priority = read(value)?,
        _ => return Ok(false),
    }
    Ok(true)
}

fn read<T: DeserializeOwned>(value: &Value) -> Result<T, String> {
    T::deserialize(value).map_err(|error| error.to_string())
}

/// `None` for a zero value, which means the default.
fn period(value: &Value) -> Result<Option<Duration>, String> {
    if crate::config_file::is_default(value) {
        return Ok(None);
    }
    duration::parse(&read::<String>(value)?).map(|period| (!period.is_zero()).then_some(period))
}

fn bytes(value: &Value) -> Result<u64, String> {
    let quantity = Quantity::parse(&read::<String>(value)?).map_err(|error| error.to_string())?;
    u64::try_from(quantity.value()).map_err(|_| "the size must not be negative".to_owned())
}
