//! The front: one TLS port for REST (HTTP/1.1 and 2) and gRPC.
//!
//! `serve` accepts connections; `front` takes each request through authentication and authorization and sends it
//! to the right place; `resource` turns REST on kinds into calls of verbs; the rest is content negotiation and bodies.

pub(crate) mod access;
pub mod audited;
pub mod body;
pub mod events;
pub mod extension;
pub mod front;
pub mod health;
pub mod indent;
pub mod lists;
pub mod measure;
pub mod negotiate;
pub mod query;
pub mod reading;
pub mod render;
pub mod resource;
pub mod serve;
pub mod tls;
mod unsent;
pub mod watching;
pub(crate) mod weight;
pub mod writing;
