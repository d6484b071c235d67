//! Tracks leases, whose keys live as long as a client renews them.
//!
//! A lease's id, time to live and keys are state: they change only through apply and are the same on every member. When it
//! *ends* is known to the leader alone: it keeps deadlines in memory, renews them without consensus, and asks for revokes, which
//! are commands again. Guaranteed: no key of a lease outlives a committed revoke; no lease is revoked before its time to live
//! has passed since the last renewal that this leader answered. *Not* promised: an upper bound; a new leader gives every lease
//! its full time again. Source: etcd v3.6 `server/lease/lessor.go`.

pub mod expiry;
pub mod lessor;
pub mod terms;

pub use crate::compat::lease::*;
pub use lessor::{Lessor, NotPrimary, TimeToLive};
pub use terms::Terms;

#[cfg(test)]
mod model_test;
