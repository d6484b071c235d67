//! `version` prints the versions of the binary and its API.

use super::failure::Failure;
use super::say;

pub fn run() -> Result<(), Failure> {
    say(format!("balsactl version: {}\nAPI version: 3.7\n", env!("CARGO_PKG_VERSION")))
}
