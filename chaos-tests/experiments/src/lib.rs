//! Chaos experiments on a running cluster (ADR 0047).
//!
//! ```text
//!  Experiment ──controller──► Strike, one for each pod and fault or probe ──► executor ──► a process, or a probe thread
//!      ▲ status, verdict                                                        │
//!      └──────────────── controller ◄── the Strike's status ◄───────────────────┘ evidence, results
//! ```

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod aim;
mod api;
pub mod commands;
pub mod controller;
pub mod executor;
mod fleet;
mod judge;
mod limits;
mod mesh;
pub mod store_check;
