//! `./dev suite NAME`. Exits with 0 if all results are as expected, with 1 if not, and with 2 if the run did not finish.

use std::process::ExitCode;

use balsa_lab::scenario::run::watch_for_interruption;
use balsa_suites::outside::{Options, run};
use clap::Parser;

fn main() -> ExitCode {
    let options = Options::parse();
    match watch_for_interruption("stopping the tests; Ctrl-C again to leave at once")
        .and_then(|()| run(&options))
    {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("suite: {error:#}");
            ExitCode::from(2)
        }
    }
}
