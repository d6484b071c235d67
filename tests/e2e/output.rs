//! Runs commands and checks their output. `tests/machines` includes this file by its path.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use balsa_lab::process::expect_success;

/// The standard output of a command that must succeed.
pub fn stdout_of(command: &mut Command) -> Result<String> {
    let what = format!("{command:?}");
    expect_success(&what, &command.output().with_context(|| format!("run {what}"))?)
}

pub fn says(output: &str, wanted: &str) -> Result<()> {
    ensure!(output.contains(wanted), "{wanted:?} is not in:\n{output}");
    Ok(())
}
