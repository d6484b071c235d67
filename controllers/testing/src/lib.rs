//! Provides an API server in memory for the tests of the controllers and the scheduler.

#![allow(clippy::unwrap_used, reason = "only tests use this crate")]

mod compat;
#[doc(hidden)]
pub mod fake;
mod merge;
mod outside;
pub mod pki;
pub mod server;

pub use compat::cluster;
