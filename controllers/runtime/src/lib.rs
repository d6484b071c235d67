//! Provides the caches, the work loop, leader election and the secure port for the controllers and the scheduler.
//!
//! Objects are decoded here, so that an edit to a controller does not compile that code again.
//! Items that this documentation hides are for Balsa's own crates, and may change.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod compat;
pub mod election;
pub mod health;
pub mod local_provider;
#[doc(hidden)]
pub mod reconcile;
pub mod recorder;

pub mod device;
pub mod disk;
pub mod node;
pub mod object;
pub mod pod;
pub mod promoted;
pub mod service;
pub mod target;
pub mod volume;
mod writable;

pub mod error;
pub mod flags;
pub mod limits;
pub mod metrics;
pub mod names;
pub mod token_key;
pub mod upstream_names;

pub use compat::{act, driver, questions, world};
