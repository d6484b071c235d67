//! Registers the Node, renews its Lease and updates its status.

pub mod cloud;
pub mod conditions;
mod features;
pub mod heartbeat;
pub mod info;
pub mod ready;
pub mod register;

pub use crate::compat::node::*;
