//! Accepts connections on the secure port and routes each request to REST, gRPC or a proxy.

mod closing;
pub mod front;
mod handshakes;
pub mod serve;
pub mod tls;
