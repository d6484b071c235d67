//! Node admission: whether this node runs a pod that was bound to it. Source: stock kubelet, `lifecycle` and `preemption`.
//!
//! In: each pod once, from its worker. Out: a share of the node's ports and resources, or a [`Refusal`].
//! Promised: a pod that was started before keeps its share unchecked. New pods are checked oldest first, after all running
//! pods are known. A share is freed before the API server learns that its pod has ended.
//! Not promised: a static pod never waits for the API server, and without it is checked only for its OS and ports.

mod demand;
mod ledger;
pub(crate) mod node_selector;
mod predicates;
mod verdict;

#[cfg(test)]
mod admission_test;

pub(crate) use ledger::{Ledger, Ticket};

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
