//! `balsa chaos`. It needs a kubeconfig at most, and has no rights of its own.

#![expect(clippy::disallowed_methods, reason = "a command serves no requests")]

mod check;
mod files;
mod lab;
mod operator;
mod report;
mod run;
mod stop;

use std::process::ExitCode;

use futures::future::LocalBoxFuture;

#[derive(clap::Subcommand)]
pub enum Command {
    /// Run an Experiment, a ClusterExperiment or a Chaos Mesh file. Exits with 0 for OK, 1 for VIOLATED, and 2 for UNDECIDED or an error.
    Run(run::Args),
    /// Wait for an experiment that is in the cluster, and write its verdict and report.
    Report(report::Args),
    /// End experiments and undo their faults.
    Stop(stop::Args),
    /// Judge the history of registers, lists or sets that your own program wrote as JSON lines.
    Check(check::Args),
    /// Repeat a change with a fault at each write of an operator, and compare the end states.
    Operator(operator::Args),
    /// Run scenarios against a store or cluster that the lab makes on this machine. Needs root and the package balsa-chaos.
    Lab(lab::Args),
    /// List the lab's scenarios.
    List,
    /// Run the store or the controllers in the deterministic simulator. Needs the package balsa-chaos.
    Sim(lab::Args),
}

pub fn run(command: Command) -> LocalBoxFuture<'static, ExitCode> {
    Box::pin(async {
        let outcome = match command {
            Command::Run(args) => run::run(args).await,
            Command::Report(args) => report::run(args).await,
            Command::Stop(args) => stop::run(args).await.map(|()| 0),
            Command::Check(args) => check::run(&args),
            Command::Operator(args) => operator::run(args).await,
            Command::Lab(args) => lab::run("lab", &args.arguments),
            Command::List => lab::run("list", &[]),
            Command::Sim(args) => lab::run("sim", &args.arguments),
        };
        // The code 1 would say that the system under test is at fault.
        outcome.inspect_err(|error| eprintln!("balsa: {error:#}")).unwrap_or(2).into()
    })
}
