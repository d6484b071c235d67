//! Has one file for each subcommand.

pub mod at;
mod changes;
mod confirm;
mod history;
mod logs;
mod policy;
mod undo;
mod why;

use anyhow::Result;
use futures::future::LocalBoxFuture;

#[derive(clap::Subcommand)]
pub enum Command {
    /// Show each version of an object, deleted ones too: when, by whom, and the difference.
    History(history::Args),
    /// List what changed in a namespace. People's changes come first, with the controllers' changes below their cause.
    Changes(changes::Args),
    /// Trace an object's last change or deletion to its first cause, and show what it waits for.
    Why(why::Args),
    /// Bring back an earlier version of an object, or a deleted one. Shows the difference first.
    Undo(undo::Args),
    /// Print the logs of a workload's pods, merged by time. Dead and deleted pods are included.
    Logs(logs::Args),
}

/// The future is boxed so that this crate compiles it.
pub fn run(command: Command) -> LocalBoxFuture<'static, Result<()>> {
    match command {
        Command::History(args) => Box::pin(history::run(args)),
        Command::Changes(args) => Box::pin(changes::run(args)),
        Command::Why(args) => Box::pin(why::run(args)),
        Command::Logs(args) => Box::pin(logs::run(args)),
        Command::Undo(args) => Box::pin(undo::run(args)),
    }
}
