//! The Kubernetes API, generic over kinds, on any etcd.
//!
//! The life of a request, one step and one module each:
//! [`http`] (or [`grpc`]) → [`authn`] → [`authz`] → [`pipeline`] (decode, default, admit, validate) →
//! [`verbs`] → [`storage`] (one etcd Txn). Reads never touch etcd's values: they come from [`cache`], which
//! only the store's watch feeds. What differs per kind is a row in [`kinds`].

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod error;
pub mod request;
pub mod serving;
mod sharing;
pub mod version;
pub mod warnings;

pub mod limits;

pub mod args;
pub mod config;
pub mod flags;
mod followed_files;
mod go_base64;
pub mod run;

pub mod grpc;
pub mod http;
pub mod pipeline;
pub mod remote;
pub mod trust;
pub mod verbs;
pub mod webhook;

pub mod cache;
pub mod storage;

pub mod admission;
pub mod aggregation;
pub mod alloc;
pub mod audit;
pub mod authn;
pub mod authz;
pub mod bootstrap;
pub mod cel;
pub mod custom;
pub mod discovery;
pub mod encryption;
pub mod flowcontrol;
pub mod kinds;
pub mod metrics;
pub mod openapi;
pub mod pki;
pub mod protobuf;
pub mod proxy;
pub mod registry;
pub mod schema;
pub mod table;
pub mod trace;

#[cfg(test)]
mod without_store;

pub use args::Args;
pub use config::Config;
pub use run::{Error, run};
