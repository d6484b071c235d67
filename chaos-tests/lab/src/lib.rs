//! Runs real processes on hosts made of namespaces, and injects faults into them. It starts binaries and links no server.
//!
//! A [`Host`] is a network namespace with an address. Its outside world is a namespace too, so a test never touches the machine's
//! own network. A [`Process`] runs on a host, logs to a file, and dies with its owner. Three kinds of cluster are built from them:
//! [`Cluster`] is `balsa up` on one host, [`StoreCluster`] is a store of several members, and [`cluster::KubeCluster`] is
//! Kubernetes on several machines. A [`scenario`] runs [`workloads`] and [`faults`] on one of the last two, and records a history.

pub mod authority;
mod binary;
pub mod clock;
pub mod cluster;
mod compat;
pub mod disk;
pub mod faults;
pub mod gateway;
#[doc(hidden)]
pub mod grid;
pub mod host;
pub mod member;
pub mod membership;
pub mod network;
pub mod process;
pub mod scenario;
pub mod single_node;
pub mod store_cluster;
pub mod sweep;
pub mod topology;
pub mod upstream;
pub mod usage;
pub mod wait;
pub mod workloads;

pub use authority::Authority;
pub use balsa_workloads::duration;
pub use binary::binary;
pub use gateway::Gateway;
pub use host::Host;
pub use member::{Condition, Member, Release, Target};
pub use network::Network;
pub use process::Process;
pub use single_node::Cluster;
pub use store_cluster::{Setup, StoreCluster};
pub use wait::eventually;
