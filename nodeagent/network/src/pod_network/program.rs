//! Runs a short-lived program that reads its request from standard input: `wg`, or a CNI plugin.

use std::io;
use std::process::Stdio;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::Command;

use super::limits;

/// Returns the trimmed standard output. An error names the program and has its words on one line.
pub async fn run(command: &mut Command, input: &str) -> io::Result<String> {
    let ended = tokio::time::timeout(limits::CALL, exchange(command, input)).await;
    ended.unwrap_or_else(|late| Err(late.into())).map_err(|error| {
        io::Error::new(error.kind(), format!("{}: {error}", command.as_std().get_program().display()))
    })
}

async fn exchange(command: &mut Command, input: &str) -> io::Result<String> {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.process_group(0).kill_on_drop(true).spawn()?;
    let mut stdin = child.stdin.take().expect("it is piped");
    // A program may end without reading; its status tells whether that is a failure.
    let write = async move { stdin.write_all(input.as_bytes()).await.ok() };
    let (_, output, errors) = tokio::join!(write, read(child.stdout.take()), read(child.stderr.take()));
    let (status, output) = (child.wait().await?, output?);
    if status.success() {
        return Ok(output);
    }
    let said = if output.is_empty() { errors? } else { output };
    Err(io::Error::other(format!("{} ({status})", said.split_whitespace().collect::<Vec<_>>().join(" "))))
}

async fn read(pipe: Option<impl AsyncRead + Unpin>) -> io::Result<String> {
    let mut bytes = Vec::new();
    pipe.expect("it is piped").take(limits::OUTPUT_BYTES).read_to_end(&mut bytes).await?;
    Ok(String::from_utf8_lossy(&bytes).trim().to_owned())
}
