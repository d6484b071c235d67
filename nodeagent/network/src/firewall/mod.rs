//! Lets pod traffic through the host's firewalls, and names the rules that only the operator can add.
//!
//! A packet must pass every table, so an `accept` in our own cannot undo a firewall's drop. For the same reason, the
//! rules added here cannot weaken a NetworkPolicy. They replace only a firewall's default: its explicit rules come first.
//! The manual is `docs/reference/firewalls.md`.

mod advice;
mod filter;
mod firewalld;
mod iptables;
mod openings;
mod rule;
mod run;
mod survey;
pub mod util_chains;

pub use self::advice::{Traffic, obstacles};
pub(crate) use self::openings::Openings;
pub(crate) use self::run::{Opener, remove};
pub use self::survey::Changes;
