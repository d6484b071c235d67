//! The deterministic simulator, and the `chaos` command. `balsa_lab` runs real processes; `balsa_chaos_engine` judges both.

mod compat;
pub mod sim;

#[cfg(feature = "compat")]
pub use compat::moved::{
    cluster, conformance, disk, faults, history, lab, measure, properties, report, scenario, workloads,
};
