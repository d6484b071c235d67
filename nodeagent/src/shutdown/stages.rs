//! The stages of a shutdown, and the stage of each pod. Pure.

use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;

use crate::pod::facts;

const CRITICAL_PRIORITY: i32 = 2_000_000_000;

#[derive(Debug, Clone, Default)]
pub struct Settings {
    /// Includes `critical`.
    pub total: Duration,
    pub critical: Duration,
    pub by_priority: Vec<Stage>,
    /// Whether the file has one of the fields, even with the value zero.
    pub(crate) is_configured: bool,
}

/// Takes the pods from this priority up to that of the next stage.
#[derive(Debug, Clone, Copy, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stage {
    #[serde(default)]
    priority: i32,
    #[serde(rename = "shutdownGracePeriodSeconds")]
    pub seconds: u32,
}

impl Settings {
    /// Ordinary pods get the 30 s that they have by default. systemd would wait 90 s for each container.
    pub(crate) fn enable_by_default(&mut self) {
        if !self.is_configured {
            (self.total, self.critical) = (Duration::from_secs(45), Duration::from_secs(15));
        }
    }

    pub fn check(&self) -> Result<(), String> {
        let mistake = if self.critical > self.total {
            "shutdownGracePeriod includes shutdownGracePeriodCriticalPods and must be at least as long"
        } else if !self.total.is_zero() && !self.by_priority.is_empty() {
            "set shutdownGracePeriod or shutdownGracePeriodByPodPriority, not both"
        } else if [self.total, self.critical].iter().any(|period| !period.is_zero() && period.as_secs() == 0)
        {
            "a shutdown grace period must be zero or at least 1s"
        } else {
            return Ok(());
        };
        Err(mistake.to_owned())
    }

    /// The lowest priority comes first.
    pub(super) fn stages(&self) -> Vec<Stage> {
        let mut stages = self.by_priority.clone();
        if stages.is_empty() {
            let stage = |priority, period: Duration| Stage {
                priority,
                seconds: period.as_secs().try_into().unwrap_or(u32::MAX),
            };
            stages = vec![
                stage(0, self.total.saturating_sub(self.critical)),
                stage(CRITICAL_PRIORITY, self.critical),
            ];
        }
        stages.sort_by_key(|stage| stage.priority);
        stages
    }

    /// Zero turns the feature off.
    pub fn period(&self) -> Duration {
        Duration::from_secs(self.stages().iter().map(|stage| u64::from(stage.seconds)).sum())
    }
}

/// The first stage also takes the priorities below its own.
pub fn position(stages: &[Stage], pod: &Pod) -> usize {
    let spec = facts::spec(pod);
    // No API server has resolved the class of a static pod.
    let of_class = spec
        .priority_class_name
        .as_ref()
        .filter(|name| name.starts_with("system-"))
        .map(|_| CRITICAL_PRIORITY);
    let priority = spec.priority.or(of_class).unwrap_or_default();
    stages.iter().rposition(|stage| stage.priority <= priority).unwrap_or_default()
}
