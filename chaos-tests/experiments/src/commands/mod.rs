//! `balsa chaos`. It needs a kubeconfig at most, and has no rights of its own.

#![expect(clippy::disallowed_methods, reason = "a command serves no requests")]

mod check;
mod files;
mod report;
mod run;
mod stop;

use std::process::ExitCode;

use futures::future::LocalBoxFuture;

#[derive(clap::Subcommand)]
pub enum Command {
    /// Run an Experiment or a Chaos Mesh file. Exits with 0 for OK, 1 for VIOLATED, and 2 for UNDECIDED or an error.
    Run(run::Args),
    /// Wait for an experiment that is in the cluster, and write its verdict and report.
    Report(report::Args),
    /// End experiments and undo their faults.
    Stop(stop::Args),
    /// Judge the history of registers, lists or sets that your own program wrote as JSON lines.
    Check(check::Args),
}

pub fn run(command: Command) -> LocalBoxFuture<'static, ExitCode> {
    Box::pin(async {
        let outcome = match command {
            Command::Run(args) => run::run(args).await,
            Command::Report(args) => report::run(args).await,
            Command::Stop(args) => stop::run(args).await.map(|()| 0),
            Command::Check(args) => check::run(&args),
        };
        // The code 1 would say that the system under test is at fault.
        outcome.inspect_err(|error| eprintln!("balsa: {error:#}")).unwrap_or(2).into()
    })
}
