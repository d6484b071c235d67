//! Opens the sockets and TLS connections of the client and peer ports.

pub mod authority_rewriter;
mod calls;
pub mod connect;
mod cork;
pub mod credentials;
pub mod listen;
pub mod ports;
pub mod tls;
