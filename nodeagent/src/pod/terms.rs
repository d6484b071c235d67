//! The terms on which the node stops a pod for an eviction or a shutdown.

use crate::limits;

/// The reason in the status of an evicted pod, and of one that was refused under pressure.
pub const EVICTED: &str = "Evicted";

/// How the pod's worker ends it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Terms {
    pub reason: &'static str,
    /// The pod's own grace period holds if it is shorter.
    pub grace_seconds: i64,
    /// The pod is not at fault and gets the condition `DisruptionTarget`, which the failure policies of Jobs read.
    pub is_disruption: bool,
}

impl Terms {
    pub(crate) const HARD: Self =
        Self { reason: EVICTED, grace_seconds: limits::EVICTION_GRACE_SECONDS, is_disruption: true };
}
