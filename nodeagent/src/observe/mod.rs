//! Watches containers through the runtime's lists and through probes.

pub mod grpc;
pub mod http;
pub mod probe;
pub(crate) mod probe_metrics;
pub mod relist;
pub(crate) mod signal;

#[cfg(test)]
mod grpc_test;
#[cfg(test)]
mod http_test;
#[cfg(test)]
mod probe_test;
#[cfg(test)]
mod relist_test;

pub use crate::compat::observe::*;
