//! Checks passwords, tokens and permissions on ranges of keys.
//!
//! Users and roles are state: they change through the log, live in the backend beside the keys and travel in
//! checkpoints. Every change raises the *auth revision*; a request carries the one at which its sender was recognised,
//! and apply refuses it when a change came in between, since the permission may be gone.
//!
//! Guaranteed: a permission is checked where the request arrives *and* where it is applied, on the state as it is there;
//! passwords are hashed before they enter the log, and neither they nor tokens are ever logged. *Not* promised: that a
//! simple token outlives a restart of its member; clients then ask for another. Source: etcd v3.6 `server/auth`.

pub mod caller;
pub mod jwt;
pub mod password;
pub(crate) mod password_checks;
pub mod permit;
pub mod simple_token;
pub mod token;

pub use crate::compat::auth::*;
pub use caller::Caller;
pub use permit::Permit;
pub use simple_token::SimpleTokens;
pub use token::{TokenOptions, Tokens};
