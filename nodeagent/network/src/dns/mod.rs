//! Serves the DNS names of Services and pods, and forwards other queries to the host's nameservers.
//!
//! [`Zone`] answers from memory and is pure; `server` speaks UDP and TCP on the cluster DNS address, and `resolver` picks the
//! source of each answer. Every node answers for itself: a query never leaves the node unless it is for a foreign name.
//! Source: Kubernetes DNS-Based Service Discovery 1.1.0.

mod cache;
mod custom;
#[cfg(test)]
mod dns_test;
mod health;
mod name;
mod nodes;
mod records;
mod resolver;
#[cfg(test)]
mod resolver_test;
mod server;
mod tcp;
mod upstream;
mod zone;

pub(crate) use self::custom::Follower;
pub(crate) use self::custom::read::Cluster;
pub(crate) use self::nodes::trim_node;
pub(crate) use self::resolver::Resolver;
pub use self::server::{DnsConfig, Error, Server};
pub use self::upstream::Upstreams;
pub use self::zone::{Answer, Zone};

/// How long clients keep an answer, and (SOA minimum) a no. Short, since endpoints move.
const TTL_SECONDS: u32 = 5;
