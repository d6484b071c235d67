//! Holds the users and roles of the applied state, and the rules for changing them.

pub mod ranges;
pub mod role;
pub mod state;
pub mod user;

pub use state::AuthState;

/// The user and the role that may do everything.
pub const ROOT: &str = "root";
