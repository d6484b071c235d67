//! Brings the other machines in line with a cluster that was restored from a backup.

pub mod fence;
pub mod others;
