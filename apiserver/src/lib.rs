//! Serves the Kubernetes API on top of any etcd.
//!
//! The life of a request, one step and one module each:
//! `server` → [`authn`] → [`authz`] → [`http`] or [`grpc`] → `operations` → [`pipeline`] (default, admit, validate) →
//! [`storage`] (one etcd Txn). Reads never touch etcd's values: they come from [`cache`], which
//! only the store's watch feeds. What differs per kind is a row in [`balsa_kinds`].

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod admission;
pub mod aggregation;
pub mod alloc;
pub mod args;
pub mod audit;
pub mod authn;
pub mod authz;
mod backends;
pub mod body;
pub mod bootstrap;
pub mod cache;
mod client_faults;
mod compat;
pub mod config;
mod config_error;
pub mod conversion;
mod definitions;
pub mod discovery;
mod egress;
pub mod encryption;
pub mod flags;
pub mod flowcontrol;
mod followed_files;
pub mod grpc;
mod history;
pub mod http;
pub mod limits;
pub mod metrics;
mod metrics_api;
pub mod negotiate;
pub mod openapi;
mod operations;
mod outbound;
mod peers;
pub mod pipeline;
pub mod pki;
pub mod proxy;
pub mod query;
pub mod registry;
pub mod remote;
pub mod request;
pub mod run;
mod scrape;
mod server;
mod service_address;
pub mod serving;
mod sharing;
mod standalone;
pub mod storage;
mod timing;
pub mod trace;
pub mod trust;
pub mod version;
pub mod webhook;
mod websocket;

#[cfg(test)]
mod without_store;

pub use args::Args;
pub use compat::{cel, custom, error, kinds, protobuf, schema, table, verbs, warnings};
pub use config::Config;

pub use compat::egress::{run, run_standalone};
pub use run::{Error, run_apiserver};
pub use standalone::{Standalone, StandaloneArgs};
