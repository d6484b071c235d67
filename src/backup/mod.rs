//! Writes and checks backups, from which `balsa restore` rebuilds a cluster on any machine.
//!
//! Promised: a backup is reported only after it was read back from its destination, and older ones are deleted only
//! then. Not promised: secrecy. The file holds every Secret and the keys of the CAs, and is not encrypted.

pub mod archive;
#[cfg(test)]
mod backup_test;
mod destination;
mod folder;
pub mod limits;
pub mod name;
mod policy;
mod retention;
mod s3;
#[cfg(test)]
mod s3_mock;
mod spool;
pub mod take;
mod verbs;

pub use destination::Destination;
pub use take::read_keys;
pub use verbs::{Args, run};

/// The files of the data directory that a backup holds. The store's CA is not among them: a restore makes a new one.
pub const KEY_FILES: [&str; 5] =
    ["pki/ca.crt", "pki/ca.key", "pki/front-proxy-ca.crt", "pki/front-proxy-ca.key", "pki/sa.key"];
