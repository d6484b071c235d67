//! Holds a machine's role, state and certificates, and its record in the cluster.
//! See `docs/adr/0035-machines.md`.
//!
//! ```text
//!  duties ──Report──► keeper ──sync──► service (in each apiserver) ◄──► Record ◄──Orders── Admin
//!         ◄──View──── keeper ──► State (machine.json), kubeconfigs
//! ```

pub mod admin;
pub mod backup_policy;
pub mod cert_order;
pub mod certificates;
pub mod cluster;
pub mod digest;
pub(crate) mod folder_watch;
pub mod identity;
pub mod inventory;
pub mod keyring;
pub mod leaves;
mod newer_fields;
pub mod protocol;
pub mod record;
pub mod records;
pub mod rekey;
pub mod restore_stage;
pub mod role;
pub mod set_aside;
pub mod shared_config;
pub mod state;
pub mod store_client;
pub mod upgrade_order;

pub use admin::Admin;
pub use cluster::ClusterSettings;
pub use identity::{Identity, Place};
pub use record::{Record, Report, View};
pub use records::Records;
pub use role::Role;
pub use state::State;
pub use store_client::StoreClient;
