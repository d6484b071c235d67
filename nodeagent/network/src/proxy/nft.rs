//! Runs `nft -f -`. All lines are one transaction: nft applies all or none.

use std::process::Stdio;

use tokio::io::AsyncWriteExt;
use tokio::process::Command;

use super::Error;
use super::ruleset_watch::Pause;

/// Runs one transaction.
pub async fn apply(transaction: &str) -> Result<(), Error> {
    let _pause = Pause::if_large(transaction);
    let mut child = Command::new("nft")
        .args(["-f", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(|error| match error.kind() {
            std::io::ErrorKind::NotFound => Error::NftMissing,
            _ => Error::NftRun(error),
        })?;
    let mut stdin = child.stdin.take().expect("stdin is piped");
    let text = transaction.as_bytes().to_vec();
    // nft reads all of its input before it says anything, but a full pipe must not depend on that.
    let writing = tokio::spawn(async move { stdin.write_all(&text).await });
    let output = child.wait_with_output().await.map_err(Error::NftRun)?;
    let written = writing.await.map_err(|error| Error::NftRun(std::io::Error::other(error)))?;
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr);
        return Err(Error::NftRefused(said.lines().next().unwrap_or("no reason given").to_owned()));
    }
    written.map_err(Error::NftRun)
}
