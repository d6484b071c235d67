//! Small clients of a cluster's services, run on its host.

use std::io::Write;
use std::process::{Command, Output, Stdio};

use anyhow::{Context, Result, bail};
use balsa_lab::Cluster;

use super::output::stdout_of;

/// The body of an HTTP answer with status 200, asked from the cluster's host.
pub fn http_get(cluster: &Cluster, url: &str) -> Result<String> {
    stdout_of(cluster.host().command("curl").args(["-sS", "--max-time", "5", "-f", url]))
}

/// The same, asked by a neighbour of the host.
pub fn http_get_from_outside(cluster: &Cluster, url: &str) -> Result<String> {
    stdout_of(cluster.host().outside_command("curl").args(["-sS", "--max-time", "5", "-f", url]))
}

/// Asks until `backends` different bodies have come; more calls than that many fair coins would ever need.
pub fn spread_over(backends: usize, mut ask: impl FnMut() -> Result<String>) -> Result<()> {
    let mut bodies = std::collections::BTreeSet::new();
    for _ in 0..backends * 40 {
        bodies.insert(ask()?);
        if bodies.len() == backends {
            return Ok(());
        }
    }
    bail!("only {} of {backends} pods answered: {bodies:?}", bodies.len())
}

/// Runs a client with `input` as its stdin.
pub fn output_with_input(mut command: Command, input: &str) -> Result<Output> {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().context("start a client")?;
    child.stdin.take().context("take its input")?.write_all(input.as_bytes())?;
    child.wait_with_output().context("read its output")
}

/// Runs an async client. The runtime's thread inherits the caller's network namespace.
pub fn block_on<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?.block_on(work)
}
