//! Measures the machine's resources and manages its mounts.

pub mod capacity;
pub(crate) mod conntrack;
pub(crate) mod demands;
pub(crate) mod huge_pages;
pub mod mounts;
pub(crate) mod pressure;
pub(crate) mod signals;
pub(crate) mod space;
pub(crate) mod spare;
pub mod thresholds;
pub(crate) mod walk;
