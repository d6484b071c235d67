//! `completion` prints a shell completion script.

use clap::Command;
use clap_complete::Shell;

use super::failure::Failure;
use super::say;

#[derive(Debug, clap::Args)]
pub struct Args {
    /// The shell: bash, zsh, fish or powershell
    shell: Shell,
}

pub fn run(mut command: Command, args: &Args) -> Result<(), Failure> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut command, "balsactl", &mut script);
    say(&script)
}
