//! Keeps the Rust paths of earlier releases.

pub(crate) mod cluster;
pub mod degrade;
pub mod extras;
pub(crate) mod partition;
pub(crate) mod scenario;
pub mod verb;
