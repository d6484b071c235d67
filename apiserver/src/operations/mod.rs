//! Implements the API verbs for all kinds, for both REST and gRPC.

pub mod apply;
pub mod binding;
pub mod component_status;
pub mod create;
pub mod delete;
pub mod delete_collection;
pub(crate) mod delete_unreadable;
pub mod eviction;
pub mod finalize;
pub mod get;
pub mod list;
mod parked;
pub mod patch;
pub mod reviews;
pub mod scale;
pub mod select;
pub mod update;
pub mod watch;

#[cfg(test)]
mod cost_test;
#[cfg(test)]
mod retry_test;
