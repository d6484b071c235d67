//! Turns REST requests into calls of the verbs, and renders the results.
//!
//! gRPC shares the access checks, the audit events and the rendering.

pub(crate) mod access;
pub mod audited;
pub mod events;
pub mod extension;
pub mod health;
pub mod indent;
pub mod lists;
pub(crate) mod logging;
pub mod measure;
mod origin;
pub mod reading;
pub mod render;
pub mod resource;
pub(crate) mod unsent;
mod watch_gzip;
pub(crate) mod watch_websocket;
pub mod watching;
pub(crate) mod weight;
pub mod writing;

pub use crate::compat::http::*;
