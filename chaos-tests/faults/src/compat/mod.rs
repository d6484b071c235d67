//! Keeps the Rust paths of earlier releases.

pub mod shape;
