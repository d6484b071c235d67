//! Level-triggered controllers and the scheduler.
//!
//! | step | file |
//! |---|---|
//! | a watch event enters the World | `world/feed.rs` |
//! | the change names the keys to look at | `keys` in each controller's `mod.rs` |
//! | a key is planned: `plan(&World, key, now) -> Vec<Action>`, free of I/O | each controller's `plan.rs` |
//! | the actions are written, guarded by uid and resourceVersion | `act.rs`, the only writer |
//! | the key is done when the World shows what was written | `act.rs`, `driver.rs` |
//! | a pod without a node gets one | `scheduler/` |
//!
//! A controller at its fixpoint plans nothing that writes: `testing/settle.rs` proves it for each of them.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod args;
pub mod catalog;
pub mod error;
pub mod health;
pub mod limits;
pub mod run;
pub mod settings;

pub mod act;
pub mod action;
pub mod ask;
pub mod driver;
pub mod world;

pub mod attach_detach;
pub mod autoscaler;
pub mod bootstrap_token;
pub mod certificates;
pub mod cloud;
pub mod cluster_role_aggregation;
pub mod cronjob;
pub mod daemonset;
pub mod deployment;
pub mod device_taint_eviction;
pub mod disruption;
pub mod endpoints;
pub mod endpointslice;
pub mod endpointslice_mirroring;
pub mod ephemeral_volume;
pub mod garbage;
pub mod job;
pub mod legacy_token;
pub mod local_volume;
pub mod namespace;
pub mod node_ipam;
pub mod node_lifecycle;
pub mod node_ttl;
pub mod pod_certificate_cleaner;
pub mod pod_garbage;
pub mod podgroup_protection;
pub mod policy_status;
pub mod pool_status;
pub mod replicaset;
pub mod resourceclaim;
pub mod resourcequota;
pub mod root_ca;
pub mod selinux_warning;
pub mod service_cidr;
pub mod serviceaccount;
pub mod statefulset;
pub mod storage_migration;
pub mod storage_version_garbage;
pub mod taint_eviction;
pub mod token_secret;
pub mod trust_bundle;
pub mod ttl_after_finished;
pub mod volume_binder;
pub mod volume_expander;
pub mod volume_protection;

pub mod scheduler;

mod account;
mod claim;
mod condition;
mod device;
mod endpoint_ports;
mod finalizer;
mod metrics;
mod node;
mod object;
mod pod;
mod recorder;
mod remote;
mod revision;
mod template;
mod unchanged;
mod volume;
mod writable;

#[cfg(test)]
mod act_test;
#[cfg(test)]
mod driver_test;
#[cfg(test)]
mod testing;

pub use args::{ControllersArgs, ControllersConfig, SchedulerArgs, SchedulerConfig};
pub use error::Error;
pub use recorder::Recorder;
pub use run::run_controllers;
pub use scheduler::run_scheduler;
