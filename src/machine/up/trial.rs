//! Runs `balsa check` for a running machine that is about to restart, in a new process with that machine's command line.
//!
//! The request is that line with a final `--help`, and the variable [`TRIAL`]. Released binaries ask and answer in the same way, so
//! upgrades work in both directions. The answer is the exit status, and the error on stderr.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tokio::io::AsyncWriteExt;

use super::check;
use crate::cluster::machines::shared_config::SharedConfig;
use crate::cluster::settings::{Args, Settings};
use crate::cluster::status::survey::within;
use crate::cluster::upgrade::TRIAL;

/// With this value of [`TRIAL`], standard input has the cluster's settings to try. A binary gives it only to itself.
const WITH_SETTINGS: &str = "settings";
/// Below the 20 s for which `balsa config` waits.
const TIMEOUT: Duration = Duration::from_secs(18);

/// Answers the request.
pub async fn run(args: Args) -> Result<()> {
    let mut settings = Settings::resolve(args)?;
    if std::env::var_os(TRIAL).is_some_and(|value| value == WITH_SETTINGS) {
        let shared = serde_json::from_reader(std::io::stdin()).context("read the settings to try")?;
        settings = settings.with_shared(shared)?;
    }
    check::examine(&settings).await?.allow_restart()
}

/// Fails unless all parts would start if this process restarted now with `shared`. A restart reads the configuration file again.
pub async fn try_settings(shared: &SharedConfig) -> Result<()> {
    let mut command = tokio::process::Command::new("/proc/self/exe");
    command
        .args(std::env::args_os().skip(1))
        .arg("--help")
        .env(TRIAL, WITH_SETTINGS)
        .env_remove("NOTIFY_SOCKET");
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true);
    let text = serde_json::to_vec(shared)?;
    let run = async {
        let mut child = command.spawn()?;
        if let Some(mut input) = child.stdin.take() {
            // A child that ends before it reads says why.
            input.write_all(&text).await.ok();
        }
        child.wait_with_output().await
    };
    let output = within(TIMEOUT, run).await.context("run balsa check")?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "{:.2000} ({})",
        error.trim().trim_start_matches("balsa: "),
        output.status
    );
    Ok(())
}
