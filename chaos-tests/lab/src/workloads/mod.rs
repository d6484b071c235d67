//! Generates traffic on the Kubernetes API during faults, and records it. The store's workloads are in `balsa_workloads`.

pub mod api;
pub mod kubernetes;
pub mod object_watcher;
pub mod pods;
pub mod tampering;

pub use balsa_workloads::{
    Context, Pause, Workload, append, client, lease, lock, register, start, transaction, watch, watch_stream,
    watcher, wire, witness,
};
