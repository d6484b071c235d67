//! An etcd: linearizable, Raft-replicated, multi-version key-value store with watch and leases.
//!
//! The life of a write, one line a step:
//! 1. [`services::kv`] decodes the request and refuses what breaks a rule or a limit ([`limits`]).
//! 2. [`consensus::proposer`] gathers the commands that wait into one batch, one Raft entry.
//! 3. [`consensus::log_store`] makes the entry durable: one synced write for many entries.
//! 4. [`consensus::transport`] carries it to the followers at the same time.
//! 5. Once a majority holds it, [`consensus::state_machine`] hands it to [`apply`], in log order.
//! 6. [`apply`] changes [`mvcc`] and [`lease`] in one write batch with the applied position in it.
//! 7. [`watch`] tells the watchers; the reply goes back the way the command came.
//!
//! Items that these pages hide serve Balsa's other crates, and may change in any release.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod accounts;
pub mod apply;
#[doc(hidden)]
pub mod archive;
pub mod args;
pub mod auth;
pub mod authorizer;
pub mod backend;
pub mod cluster;
mod command;
mod compat;
pub mod config;
pub mod consensus;
pub mod context;
pub mod data_dir;
pub mod error;
pub mod failpoint;
pub mod flags;
pub mod gateway;
pub mod host;
pub mod http;
mod integrity;
pub mod key_range;
pub mod leader_leases;
pub mod lease;
pub mod lease_revoker;
pub mod limits;
pub mod maintenance;
pub mod member;
pub mod membership;
pub mod metrics;
pub mod middleware;
pub mod mvcc;
pub mod net;
pub mod overview;
#[doc(hidden)]
pub mod protocol;
#[doc(hidden)]
pub mod repair;
pub mod revision;
pub mod run;
mod scrub;
pub mod services;
pub mod snapshot_file;
pub mod watch;

pub use args::Args;
pub use compat::calls::run;
pub use compat::{server, status};
pub use config::Config;
pub use error::Error;
pub use member::StartError;
