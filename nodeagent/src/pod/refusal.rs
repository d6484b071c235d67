//! The reason why this node rejects a pod or a resize.

/// Precedes the message of a refusal in a pod's status.
pub const REJECTED: &str = "Pod was rejected: ";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    pub reason: String,
    pub message: String,
}

impl Refusal {
    pub fn new(reason: impl Into<String>, message: impl Into<String>) -> Self {
        Self { reason: reason.into(), message: message.into() }
    }

    /// A device, CPU or memory could not be assigned, although the node's totals allow for it.
    pub(crate) fn not_allocated(cause: impl std::fmt::Display) -> Self {
        Self::new("UnexpectedAdmissionError", format!("Allocate failed due to {cause}, which is unexpected"))
    }
}
