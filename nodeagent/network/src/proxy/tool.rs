//! Runs a program that reads or writes rules, with its input and a deadline.

use std::io;
use std::process::{Output, Stdio};
use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};
use tokio::time::timeout;

use super::Error;

/// iptables needs minutes to load the largest clusters.
pub const DEADLINE: Duration = Duration::from_secs(600);

/// Returns the standard output. `arguments` are split at spaces.
pub async fn run(program: &'static str, arguments: &str, input: &str) -> Result<String, Error> {
    let output = output(program, arguments, input).await.map_err(|error| failure(program, &error))?;
    // ipvsadm goes on after a line that fails, and exits with the status of the last one.
    if !output.status.success() || (program == "ipvsadm" && !input.is_empty() && !output.stderr.is_empty()) {
        return Err(Error::Tool(program, complaint(&output)));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Like [`run`], but leaves the exit status to the caller.
pub(super) async fn output(program: &str, arguments: &str, input: &str) -> io::Result<Output> {
    let mut child = spawn(program, arguments)?;
    let mut stdin = child.stdin.take().expect("stdin is piped");
    let write = async move { stdin.write_all(input.as_bytes()).await };
    let (written, output) = timeout(DEADLINE, async { tokio::join!(write, child.wait_with_output()) })
        .await
        .map_err(|_| io::Error::other(format!("it did not end in {DEADLINE:?}")))?;
    let output = output?;
    if output.status.success() {
        written?;
    }
    Ok(output)
}

/// The start of the standard error, or else the exit status.
pub(super) fn complaint(output: &Output) -> String {
    let said = String::from_utf8_lossy(&output.stderr);
    let start: String = said.lines().take(2).flat_map(|line| line.chars().take(300).chain([' '])).collect();
    if start.is_empty() { output.status.to_string() } else { start.trim().to_owned() }
}

/// Starts nothing for an empty script.
pub async fn load(program: &'static str, arguments: &str, script: &str) -> Result<(), Error> {
    if script.is_empty() { Ok(()) } else { run(program, arguments, script).await.map(drop) }
}

pub fn start(program: &'static str, arguments: &str) -> Result<Child, Error> {
    spawn(program, arguments).map_err(|error| failure(program, &error))
}

fn spawn(program: &str, arguments: &str) -> io::Result<Child> {
    let mut command = Command::new(program);
    command.args(arguments.split_whitespace()).kill_on_drop(true);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command.spawn()
}

fn failure(program: &'static str, error: &io::Error) -> Error {
    match error.kind() {
        io::ErrorKind::NotFound => Error::ToolMissing(program),
        _ => Error::Tool(program, error.to_string()),
    }
}
