//! Runs the commands of `docs/getting-started.md`.
//!
//! The `sh` blocks run in order, in one shell. The `sh setup` blocks install, start or remove Balsa, and are skipped: a
//! new test cluster takes their place. The shared cluster cannot, because the page deletes objects that other trials use.

use std::{env, fs};

use anyhow::{Context, Result, bail, ensure};
use balsa_lab::process::expect_success;
use balsa_lab::{Cluster, binary};

use super::kubectl::kubectl;

const PAGE: &str = include_str!("../../docs/getting-started.md");

pub fn commands_run() -> Result<()> {
    let script = script(PAGE)?;
    let mut cluster = Cluster::start(&[])?;
    let printed = run(&cluster, &script)
        .with_context(|| format!("balsa's last lines:\n{}", cluster.process().log_tail(40)))?;
    let responses = printed.matches("hello from balsa, pod hello-").count();
    ensure!(responses == 2, "expected one response each from the Service and the Ingress:\n{printed}");
    let left = kubectl(&cluster, "get deployments,pods,ingresses -o name")?;
    ensure!(left.trim().is_empty(), "the page does not clean up:\n{left}");
    Ok(())
}

/// Joins the `sh` blocks. An unknown kind of block is an error, so that no command is skipped by accident.
fn script(page: &str) -> Result<String> {
    let mut script = String::new();
    for block in page.split("```").skip(1).step_by(2) {
        match block.split_once('\n') {
            Some(("sh", commands)) => script.push_str(commands),
            Some(("sh setup" | "text", _)) => {}
            _ => bail!("a code block must be `sh`, `sh setup` or `text`:\n{block}"),
        }
    }
    Ok(script)
}

/// Runs the script on the cluster's host, with `kubectl` and `balsa` pointed at the cluster, and returns its stdout.
fn run(cluster: &Cluster, script: &str) -> Result<String> {
    let config = cluster.scratch().join("config.yaml");
    fs::write(&config, format!("data-dir: {}\n", cluster.data_dir().display()))
        .context("write config.yaml")?;
    let balsa = binary("balsa")?;
    let binaries = balsa.parent().context("find the directory of balsa")?;
    let output = cluster
        .host()
        .command("bash")
        .args(["-euo", "pipefail", "-xc", script])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .env("PATH", format!("{}:{}", binaries.display(), env::var("PATH")?))
        .env("HOME", cluster.scratch())
        .env("KUBECONFIG", cluster.kubeconfig())
        .env("BALSA_CONFIG", config)
        .env("no_proxy", "*")
        .output()
        .context("run bash")?;
    expect_success("the commands of the page", &output)
}
