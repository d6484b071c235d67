//! Derives facts, plans, statuses and runtime settings from a Pod.
//!
//! Nothing here calls the container runtime or the API server: `worker` does. Only `paths`, `kept_logs`, `log_links`, `hosts` and `dns` use files.

pub mod ending;
pub mod facts;
pub mod observed;
pub mod plan;
pub(crate) mod refusal;
pub mod resize;
pub(crate) mod restart;
pub mod status;
pub mod stop_order;
pub(crate) mod terms;

pub(crate) mod app_armor;
pub mod backoff;
pub mod container_config;
pub mod dns;
pub mod downward;
pub mod expand;
pub mod hosts;
pub(crate) mod kept_logs;
pub mod label;
pub(crate) mod log_links;
pub mod paths;
pub mod references;
pub mod registry_auth;
pub mod resources;
pub mod sandbox_config;
pub mod sysctls;

#[cfg(test)]
mod plan_test;
#[cfg(test)]
mod status_test;

pub use crate::compat::pod::*;
