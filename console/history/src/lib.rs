//! Asks a cluster who changed what and why. It is an ordinary client of the history API, with the rights of a kubeconfig.

mod causes;
mod cluster;
mod commands;
mod difference;
mod moment;
mod output;
mod resources;
mod waiting;

pub use cluster::ClusterFlags;
pub use commands::at::{frozen_kubeconfig, past_kubeconfig};
pub use commands::{Command, run};
pub use moment::Moment;
