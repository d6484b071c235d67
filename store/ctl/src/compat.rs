//! Keeps the Rust paths of earlier releases.

pub mod verbs;

pub mod watch_interactive {
    pub use crate::watch::interactive::*;
}

pub(crate) mod member {
    pub use crate::connect::members as list;
}

/// Runs the whole program, and decodes only JSON values.
pub fn main() -> std::process::ExitCode {
    crate::main_with(|_| None)
}
