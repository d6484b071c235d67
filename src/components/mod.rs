//! Completes single components with code that their own crates cannot have.

pub mod node;
pub mod store;
