//! Keeps the Rust paths of earlier releases.

#[cfg(feature = "compat")]
pub(crate) mod moved;
pub(crate) mod sim;
