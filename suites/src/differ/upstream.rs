//! Builds kube-apiserver from the Go module of the conformance suite, with the same flags, so that Go's cache serves both.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use tokio::process::Command;

const MODULE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/conformance");

pub(super) async fn build(folder: &Path) -> Result<PathBuf> {
    let binary = std::path::absolute(folder.join("kube-apiserver"))?;
    eprintln!("building {} (minutes the first time)", binary.display());
    let version = go(&["list", "-m", "-f", "{{.Version}}", "k8s.io/kubernetes"]).await?;
    let mut numbers = version.trim_start_matches('v').split('.');
    let (major, minor) = (numbers.next().unwrap_or_default(), numbers.next().unwrap_or_default());
    let set = |name: &str, value: &str| format!(" -X k8s.io/component-base/version.{name}={value}");
    let flags = ["-s -w", &set("gitVersion", &version), &set("gitMajor", major), &set("gitMinor", minor)];
    let (flags, output) = (flags.concat(), binary.to_string_lossy());
    go(&["build", "-trimpath", "-ldflags", &flags, "-o", &output, "k8s.io/kubernetes/cmd/kube-apiserver"])
        .await?;
    Ok(binary)
}

async fn go(arguments: &[&str]) -> Result<String> {
    let mut command = Command::new("go");
    command.args(arguments).env("CGO_ENABLED", "0").current_dir(MODULE).kill_on_drop(true);
    let output = command
        .output()
        .await
        .context("run go: install Go 1.21 or newer (go.dev/dl), or name a binary with --kube-apiserver")?;
    ensure!(output.status.success(), "go {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
