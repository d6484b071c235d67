//! Hands `balsa chaos lab`, `list` and `sim` to the programs of the package balsa-chaos.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

#[derive(clap::Args)]
#[command(disable_help_flag = true)]
pub struct Args {
    /// Arguments for the program of the package balsa-chaos; --help lists them
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub arguments: Vec<OsString>,
}

/// Replaces this process. The lab then tests this binary, unless `BALSA_BIN_DIR` names another.
pub fn run(subcommand: &str, arguments: &[OsString]) -> Result<u8> {
    let own = std::env::current_exe()?.with_file_name("");
    let (name, subcommand) = if subcommand == "sim" { ("sim", None) } else { ("chaos", Some(subcommand)) };
    let prefixes = own.parent().into_iter().chain(["/usr/local", "/usr"].map(Path::new));
    let program = prefixes.map(|prefix| prefix.join("lib/balsa-chaos").join(name)).find(|path| path.exists());
    let program = program.context("the lab and the simulator are not installed: install the package balsa-chaos, or use ./dev chaos in a checkout")?;
    let mut command = Command::new(&program);
    command
        .env("BALSA_BIN_DIR", std::env::var_os("BALSA_BIN_DIR").unwrap_or(own.into()))
        .env("BALSA_VERSION", env!("CARGO_PKG_VERSION"));
    Err(command.arg0("balsa chaos").args(subcommand).args(arguments).exec())
        .with_context(|| format!("start {}", program.display()))
}
