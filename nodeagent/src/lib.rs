//! The node agent: kubelet, service proxy and cluster DNS for one node
//!
//! | module | what |
//! |---|---|
//! | [`run`] | wiring: which tasks there are and how they end |
//! | [`api_link`] | the only file that talks to the API server |
//! | [`admission`] | whether the node has room for a pod |
//! | [`eviction`] | ends pods when the machine runs short |
//! | [`resources`] | settings and start of eviction, image collection, cgroup limits and graceful shutdown |
//! | [`rotation`] | renews the client certificate |
//! | [`pod`] | from what should run to what runs |
//! | [`runtime`] | the container runtime behind CRI; containerd as a child; carried images |
//! | [`volume`] | a pod's volumes |
//! | [`devices`], [`placement`] | device plugins, resource claims, exclusive CPUs and NUMA memory |
//! | [`observe`] | relist, probes, usage |
//! | [`node`] | the Node object and its Lease |
//! | [`serve`] | the agent's own port: logs, exec, port-forward |
//! | [`services`] | the next three, started together |
//! | [`proxy`], [`dns`], [`network`] | services in nftables, cluster DNS, the pod network |
//! | [`policy`] | NetworkPolicy in nftables |
//! | [`announce`] | ARP for load balancer addresses |

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod args;
pub mod config;
pub mod config_file;
pub mod error;
pub mod kubelet_config;
pub mod limits;
mod proxy_config;
pub mod run;

pub mod admission;
pub mod api_link;
mod blocking;
pub mod cgroup;
mod command;
pub mod devices;
pub mod event;
pub mod eviction;
pub mod image_archive;
mod image_gc;
mod metrics;
pub mod node;
pub mod observe;
pub mod placement;
mod plugins;
pub mod pod;
mod regular_file;
pub mod remove_tree;
pub mod resources;
pub mod rotation;
pub mod runtime;
pub mod serve;
mod shutdown;
mod state_file;
pub mod volume;

#[cfg(test)]
mod absence_test;

pub mod announce;
pub mod dns;
pub mod dual_stack;
pub mod network;
pub mod policy;
pub mod proxy;
pub mod services;
pub mod teardown;

pub use args::Args;
pub use config::Config;
pub use error::Error;
pub use run::run;
