//! The networking of one node: pod network, service proxy, NetworkPolicy, cluster DNS and load balancer announcements.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod announce;
mod args;
pub mod dns;
pub mod dual_stack;
pub mod firewall;
mod limits;
pub mod metrics;
pub mod metrics_port;
pub mod pod_network;
pub mod policy;
pub mod proxy;
mod run;

pub use args::Args;
pub use limits::CRI_SANDBOX;
pub use run::{Config, Error, remove, start, start_policies};
#[doc(hidden)]
pub use run::{Options, start_with};
