//! `./dev addons`: builds third-party software and runs it on a lab cluster.
//!
//! 0: every chosen add-on passed. 1: some did not. 2: there was no run.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;

#[derive(Parser)]
#[command(
    name = "addons",
    about = "Builds add-ons from Go modules, and runs each on a cluster of two machines"
)]
struct Arguments {
    /// Scripts of suites/addons, without .sh [default: all]
    names: Vec<String>,
    /// Directory for binaries, images and logs
    #[arg(long, default_value = "target/addons")]
    folder: PathBuf,
}

fn main() -> ExitCode {
    let Arguments { names, folder } = Arguments::parse();
    match balsa_suites::addons::run_all(&folder, &names) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("addons: {error:#}");
            ExitCode::from(2)
        }
    }
}
