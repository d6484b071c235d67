//! Dynamic resource allocation on the node (KEP-4381, KEP-5004): drivers prepare the claims that the scheduler has allocated.
//!
//! ```text
//! reserved for the pod? ─► record ─► NodePrepareResources ─► record: CDI ids ─► sandbox
//! nothing runs ─► NodeUnprepareResources (by the claim's last pod) ─► record removed
//! ```
//! Invariants: a call of unknown outcome is undone too, also after a crash. One call for a claim is under way at a time.

mod driver;
pub mod health;
mod prepare;
mod usage;
mod wipe;

#[cfg(test)]
mod claims_test;

pub use driver::Drivers;
pub use usage::{ClaimUse, is_claimed};
