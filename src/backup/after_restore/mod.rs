//! Brings the other machines in line with a cluster that was restored from a backup.

pub mod endpoint;
pub mod fence;
pub mod others;
pub mod spare;
