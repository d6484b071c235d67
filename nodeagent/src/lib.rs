//! The node agent: a kubelet that also runs the node's networking (`balsa_network`).
//!
//! [`run()`] starts its tasks. `tests/tidy/layers/balsa-nodeagent.txt` lists the modules by layer.
//!
//! Items that are hidden from this documentation are for Balsa's own crates, and may change in any release.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod args;
#[doc(hidden)]
pub mod check;
mod cni;
mod compat;
pub mod config;
pub mod config_file;
pub mod error;
mod fixed_fields;
mod ignored_fields;
pub mod kubelet_config;
pub mod limits;
mod proxy_config;
pub mod run;
pub mod teardown;

pub mod admission;
pub mod api_link;
mod blocking;
pub mod cgroup;
mod clock;
mod command;
pub mod devices;
pub mod event;
pub mod eviction;
pub mod host;
pub mod image_archive;
mod image_gc;
mod metrics;
pub mod node;
pub mod observe;
pub mod placement;
mod plugins;
pub mod pod;
mod regular_file;
pub mod remove_tree;
pub mod resources;
pub mod rotation;
pub mod runtime;
pub mod serve;
mod shutdown;
pub mod simulation;
mod state_file;
mod usage;
pub mod volume;
pub mod worker;

#[cfg(test)]
mod absence_test;
#[cfg(test)]
mod fields_test;

pub use args::Args;
pub use compat::calls::{enable_pods_api, run};
pub use compat::config::Config;
pub use compat::{announce, dns, dual_stack, network, policy, proxy, services};
pub use error::Error;
#[doc(hidden)]
pub use shutdown::message as dbus_message;
