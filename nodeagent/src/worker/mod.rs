//! Runs the pods of this node, with one task for each pod.
//!
//! ```text
//! api_link, static_pods ──► dispatch ──► worker (one task per pod) ──► inspect ─► plan ─► act ─► (again)
//!                              ▲                    │                                      │
//!                           relist                  └──► status ──► status_writer          └──► runtime, volumes
//! ```
//! Invariants: one worker per pod uid; only the worker touches its pod's containers; only `status_writer` writes statuses;
//! nothing of a pod is removed because the API server is away.

pub mod act;
mod calls;
mod confinement;
mod container_files;
pub(crate) mod credential_provider;
pub mod dispatch;
pub mod env;
mod env_file;
pub mod hooks;
pub mod image;
pub(crate) mod image_access;
pub(crate) mod inspect;
pub mod kill;
pub mod orphan;
pub(crate) mod pulled_images;
mod resizing;
pub mod settings;
pub mod static_pods;
pub mod status_writer;
mod storage;
pub mod task;
mod termination_message;
mod yaml;

#[cfg(test)]
mod bounds_test;
#[cfg(test)]
mod clock_test;
#[cfg(test)]
mod fault_test;
#[cfg(test)]
mod files_test;
#[cfg(test)]
mod hooks_test;
#[cfg(test)]
mod source_test;
#[cfg(test)]
mod worker_test;
