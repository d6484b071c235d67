//! Rejects unsupported flags and parses `--runtime-config`.
//!
//! A flag acts, or is refused with a reason; none is taken and ignored. `testdata/stock-flags.txt` has all of stock's.

#[cfg(test)]
mod flags_test;
pub mod refused;
pub mod runtime_config;

pub use crate::compat::flags::*;
pub use refused::Refused;
