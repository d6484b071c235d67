//! Configures eviction, image collection, cgroup limits and graceful shutdown.

mod allocatable;
pub(crate) mod cgroup_driver;
mod fields;
mod flags;
mod run;
#[cfg(test)]
pub(crate) mod test_node;

pub(crate) use fields::apply_field;
pub use flags::Flags;
pub(crate) use run::{check_capacity, remove, start};

pub use crate::compat::resources::*;
