//! Pods: from what should run to what runs.
//!
//! ```text
//! api_link, static_pods ──► dispatch ──► worker (one task per pod) ──► observe ─► plan ─► act ─► (again)
//!                              ▲                    │                                      │
//!                           relist                  └──► status ──► status_writer          └──► runtime, volumes
//! ```
//! Invariants: one worker per pod uid; only the worker touches its pod's containers; only `status_writer` writes statuses;
//! nothing of a pod is removed because the API server is away.

pub mod ending;
pub mod facts;
pub mod observed;
pub mod plan;
pub mod resize;
mod restart;
pub mod status;

pub mod act;
mod calls;
mod clock;
pub mod dispatch;
pub mod kill;
pub mod orphan;
mod resizing;
pub mod static_pods;
pub mod status_writer;
pub mod stop_order;
mod storage;
pub mod worker;

pub mod backoff;
mod confinement;
pub mod container_config;
mod container_files;
pub(crate) mod credential_provider;
pub mod dns;
pub mod downward;
pub mod env;
mod env_file;
pub mod expand;
pub mod hooks;
pub mod hosts;
pub mod image;
pub(crate) mod image_access;
mod log_links;
pub mod paths;
pub mod references;
pub mod registry_auth;
pub mod resources;
pub mod sandbox_config;
pub mod settings;
pub mod sysctls;
mod termination_message;

#[cfg(test)]
mod bounds_test;
#[cfg(test)]
mod fault_test;
#[cfg(test)]
mod hooks_test;
#[cfg(test)]
mod plan_test;
#[cfg(test)]
mod source_test;
#[cfg(test)]
mod status_test;
#[cfg(test)]
mod worker_test;
