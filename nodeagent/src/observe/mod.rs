//! Looking at what runs: the runtime's lists, probes, usage.

pub mod grpc;
pub mod http;
mod page;
pub mod probe;
pub(crate) mod probe_metrics;
pub mod relist;
pub mod resource_metrics;
pub mod stats;
pub mod usage;

#[cfg(test)]
mod grpc_test;
#[cfg(test)]
mod http_test;
#[cfg(test)]
mod probe_test;
#[cfg(test)]
mod relist_test;
