//! Asks a cluster who changed what and why. It is an ordinary client of the history API, with the rights of a kubeconfig.

pub mod causes;
pub mod cluster;
mod commands;
pub mod difference;
pub mod logs;
mod moment;
pub mod output;
pub mod resources;
pub mod undo;
pub mod waiting;

pub use cluster::ClusterFlags;
pub use commands::at::{frozen_kubeconfig, past_kubeconfig};
pub use commands::{Command, run};
pub use moment::{Moment, span};
