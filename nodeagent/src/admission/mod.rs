//! Decides whether this node runs a pod that was bound to it.
//! Source: the kubelet's `lifecycle` and `preemption`.
//!
//! In: each pod once, from its worker. Out: a share of the node's ports and resources, or a [`Refusal`].
//! Promised: a pod that was started before keeps its share unchecked. New pods are checked oldest first, after all running
//! pods are known. A share is freed before the API server learns that its pod has ended.
//! Not promised: a static pod never waits for the API server, and without it is checked only for its OS and ports.

mod demand;
mod ledger;
mod predicates;
mod verdict;

#[cfg(test)]
mod admission_test;

pub(crate) use ledger::{Ledger, Ticket};

pub use crate::compat::admission::*;
