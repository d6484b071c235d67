//! Sockets and TLS for the client and peer ports, in both directions. Nothing here knows what is served on them.

pub mod authority_rewriter;
pub mod connect;
mod cork;
pub mod credentials;
pub mod listen;
pub mod ports;
pub mod tls;
