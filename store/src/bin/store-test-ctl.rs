//! balsactl for this crate's tests. The installed program belongs to the root package, which Cargo does not build for them.

use std::process::ExitCode;

fn main() -> ExitCode {
    balsa_store::ctl::main()
}
