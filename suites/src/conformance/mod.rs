//! Runs upstream's conformance suite against a lab cluster with two workers.
//!
//! ```text
//!  conformance/go.mod ──go build──► programs of the suite ──┐
//!  Debian packages ─────────────────────────────────────────┴► images ──► nodes of a cluster in the lab
//!  specs: those that may share the cluster side by side, then the serial ones ──► table by SIG, outcomes for `--open`
//! ```
//! Everything that is made lies below the build folder. Nothing is pulled from a registry outside the lab.

pub mod images;
pub mod mixes;
pub mod outcomes;
pub mod progress;
mod registry;
pub mod root;
pub mod run;
pub mod spec;
pub mod suite;
pub mod table;

mod wider;
