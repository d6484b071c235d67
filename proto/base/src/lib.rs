//! Code that every server needs: TLS, listeners, flags, files and retries. It knows no Kubernetes type.
//!
//! Items that are hidden from this documentation are for Balsa's own crates, and may change in any release.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod atomic_file;
pub mod backoff;
pub mod blocking;
pub mod causes;
pub mod certified_key;
pub mod client_cert;
pub mod client_faults;
mod compat;
pub mod flags;
pub mod grpc_target;
pub mod head;
#[doc(hidden)]
pub mod headroom;
pub mod http_client;
#[doc(hidden)]
pub mod http_server;
#[doc(hidden)]
pub mod json;
mod lenient_cert;
pub mod listener;
pub mod log_file;
pub mod metrics;
pub mod named_certs;
pub mod packing;
#[doc(hidden)]
pub mod poll;
pub mod reloading_cert;
pub mod server_cert;
#[doc(hidden)]
pub mod task;
pub mod tick;
pub mod tls_choice;
pub mod tls_client;
pub mod unverified;

#[doc(hidden)]
pub mod yaml;
pub mod zpages;
