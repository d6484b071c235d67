//! The message that wakes a pod's worker.

use super::probe::Kind;

#[derive(Debug, Clone)]
pub enum Signal {
    Changed,
    ReferenceChanged,
    Probed { container_id: String, kind: Kind, verdict: bool },
}
