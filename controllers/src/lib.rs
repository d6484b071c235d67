//! Runs the level-triggered controllers, grouped by what they look after.
//!
//! | step | file |
//! |---|---|
//! | a watch event enters the World | `runtime/src/reconcile/world/feed.rs` |
//! | the change names the keys to look at | `keys` in each controller's `mod.rs` |
//! | a key is planned: `plan(&World, key, now) -> Vec<Action>`, free of I/O | each controller's `plan.rs` |
//! | the actions are written, guarded by uid and resourceVersion | `runtime/src/reconcile/act.rs`, the only writer |
//! | the key is done when the World shows what was written | `runtime/src/reconcile/act.rs`, `runtime/src/reconcile/driver.rs` |
//! | a pod without a node gets one | `scheduler/` |
//!
//! A controller at its fixpoint plans nothing that writes: `testing/settle.rs` proves it for each of them.
//! Items that this documentation hides are for Balsa's own crates, and may change.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod args;
#[doc(hidden)]
pub mod manager;
#[doc(hidden)]
pub mod registry;

mod cleanup;
pub mod cloud;
mod identity;
mod network;
mod nodes;
mod policy;
mod storage;
mod workloads;

mod compat;
mod condition;
mod finalizer;
pub mod limits;
mod percent;

#[cfg(test)]
mod testing;

pub use args::ControllersArgs;
pub use balsa_controller_runtime::error::Error;
pub use compat::args::ControllersConfig;
pub use compat::run::run_controllers;
pub use compat::{
    Recorder, SchedulerArgs, SchedulerConfig, act, action, ask, attach_detach, autoscaler, bootstrap_token,
    catalog, certificates, cluster_role_aggregation, cronjob, daemonset, deployment, device_taint_eviction,
    disruption, driver, endpoints, endpointslice, endpointslice_mirroring, ephemeral_volume, error, garbage,
    health, job, legacy_token, local_volume, namespace, node_ipam, node_lifecycle, node_ttl,
    pod_certificate_cleaner, pod_garbage, podgroup_protection, policy_status, pool_status, replicaset,
    resourceclaim, resourcequota, root_ca, run, run_scheduler, scheduler, selinux_warning, service_cidr,
    serviceaccount, settings, statefulset, storage_migration, storage_version_garbage, taint_eviction,
    token_secret, trust_bundle, ttl_after_finished, volume_binder, volume_expander, volume_protection, world,
};
