//! Shell completion and man pages, generated from the definition of the command line.

use std::io::Write;
use std::path::Path;

use anyhow::{Context, Result};
use clap::Command;
use clap_complete::Shell;

pub fn print_completion(mut balsa: Command, shell: Shell) -> Result<()> {
    // The generator would panic on a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut balsa, "balsa", &mut script);
    std::io::stdout().write_all(&script).context("print the script")
}

/// One page for each subcommand of both binaries.
pub fn write_man_pages(balsa: Command, folder: &Path) -> Result<()> {
    [balsa, balsactl::command()]
        .into_iter()
        .try_for_each(|program| clap_mangen::generate_to(program, folder))
        .with_context(|| format!("write man pages into {}", folder.display()))
}

#[cfg(test)]
mod reference_test;
