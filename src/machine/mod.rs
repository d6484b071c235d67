//! A machine of a cluster: its role, what it knows, and how it stays in touch (`docs/adr/0035-machines.md`).
//!
//! ```text
//!  duties ──Report──► keeper ──sync──► service (in each apiserver) ◄──► Record ◄──Orders── Admin
//!         ◄──View──── keeper ──► State (machine.json), kubeconfigs
//! ```

pub mod admin;
pub mod certificates;
pub mod cluster;
pub mod duty;
pub(crate) mod folder_watch;
pub mod identity;
pub mod keeper;
pub mod leaves;
pub mod record;
pub mod records;
pub mod role;
pub mod service;
pub mod set_aside;
pub mod state;
pub mod store_client;

pub use admin::Admin;
pub use cluster::ClusterSettings;
pub use duty::DutyContext;
pub use identity::{Identity, Place};
pub use record::{Record, Report, View};
pub use records::Records;
pub use role::Role;
pub use state::State;
pub use store_client::StoreClient;
