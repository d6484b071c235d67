//! Builds upstream's binaries from the Go module in `suites/conformance`.
//!
//! Every build has the same flags, so that Go's cache serves the suites and the benchmarks alike.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use crate::process::{output, run};

const MODULE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../suites/conformance");

/// Builds `package` as `folder/bin/name`, and returns that path.
pub fn build(folder: &Path, package: &str, name: &str) -> Result<PathBuf> {
    let binary = folder.join("bin").join(name);
    run(compiler("build", &binary)?.arg(package))?;
    Ok(binary)
}

/// `go build` or `go test`, still without packages. `destination` is a folder if it ends with a slash; Go creates missing folders.
pub fn compiler(subcommand: &str, destination: &Path) -> Result<Command> {
    // kubectl and the specs compare their own version with the server's.
    let version = kubernetes_version()?;
    let mut numbers = version.trim_start_matches('v').split('.');
    let (major, minor) = (numbers.next().unwrap_or_default(), numbers.next().unwrap_or_default());
    let set = |name: &str, value: &str| format!(" -X k8s.io/component-base/version.{name}={value}");
    let flags = ["-s -w", &set("gitVersion", &version), &set("gitMajor", major), &set("gitMinor", minor)];
    let mut command = go(subcommand);
    command.args(["-trimpath", "-ldflags", &flags.concat(), "-o"]).arg(std::path::absolute(destination)?);
    Ok(command)
}

pub fn kubernetes_version() -> Result<String> {
    list("Version", "k8s.io/kubernetes")
}

/// Downloads a module, and returns one of the fields that `go list` prints for it.
pub fn module(field: &str, name: &str) -> Result<String> {
    run(go("mod").args(["download", name]))?;
    list(field, name)
}

fn list(field: &str, name: &str) -> Result<String> {
    Ok(output(go("list").args(["-m", "-f", &format!("{{{{.{field}}}}}"), name]))?.trim().to_owned())
}

fn go(subcommand: &str) -> Command {
    let mut command = Command::new("go");
    // Static binaries run in any image.
    command.arg(subcommand).env("CGO_ENABLED", "0").current_dir(MODULE);
    command
}
