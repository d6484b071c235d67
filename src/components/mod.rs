//! Runs one component alone, with the flags of its upstream counterpart.

pub mod node;
pub mod store;
