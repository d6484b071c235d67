//! Accepts connections on the secure port and routes each request to REST, gRPC or a proxy.

pub mod front;
pub mod serve;
pub mod tls;
