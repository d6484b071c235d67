//! `./dev differ`. Exits with 0 if the servers agree, with 1 if they differ, and with 2 if the run failed.

use std::process::ExitCode;

use anyhow::{Result, bail};
use balsa_suites::differ::{Options, run};
use clap::Parser;
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    match run_until_signal(Options::parse()).await {
        Ok(0) => ExitCode::SUCCESS,
        Ok(_) => ExitCode::from(1),
        Err(error) => {
            eprintln!("differ: {error:#}");
            ExitCode::from(2)
        }
    }
}

/// A signal drops the run, which stops the servers and removes their folders.
async fn run_until_signal(options: Options) -> Result<usize> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    tokio::select! {
        causes = run(&options) => causes,
        _ = interrupt.recv() => bail!("interrupted"),
        _ = terminate.recv() => bail!("terminated"),
        _ = hangup.recv() => bail!("the terminal was closed"),
    }
}
