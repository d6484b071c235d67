//! Builds kube-apiserver. Dropping the future stops the compiler.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use balsa_lab::process::expect_success;
use tokio::process::Command;

pub(super) async fn build(folder: &Path) -> Result<PathBuf> {
    let binary = std::path::absolute(folder.join("kube-apiserver"))?;
    eprintln!("building {} (minutes the first time)", binary.display());
    let compiler = balsa_lab::upstream::compiler("build", &binary)
        .context("run go: install Go 1.21 or newer (go.dev/dl), or name a binary with --kube-apiserver")?;
    let output =
        Command::from(compiler).arg("k8s.io/kubernetes/cmd/kube-apiserver").kill_on_drop(true).output();
    expect_success("go build", &output.await?)?;
    Ok(binary)
}
