//! These controllers keep Nodes and Services in step with a cloud provider.
//!
//! They run on the same driver as all others: `args/cloud.rs` makes a configuration for `run_controllers`.
//! `node_balancer` needs no provider, and runs in `balsa controllers`.

pub(crate) mod lifecycle;
pub(crate) mod node;
pub(crate) mod node_balancer;
pub(crate) mod route;
pub(crate) mod service;

mod polled;

pub use crate::compat::cloud::*;
