//! Runs a program that reads or writes rules, with its input and a deadline.

use std::io;
use std::process::Stdio;
use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};
use tokio::time::timeout;

use super::Error;
use super::ruleset_watch::Pause;

/// iptables needs minutes to load the largest clusters.
pub const DEADLINE: Duration = Duration::from_secs(600);

/// Returns the standard output. `arguments` are split at spaces.
pub async fn run(program: &'static str, arguments: &str, input: &str) -> Result<String, Error> {
    let mut child = start(program, arguments)?;
    let mut stdin = child.stdin.take().expect("stdin is piped");
    let write = async move { stdin.write_all(input.as_bytes()).await };
    let (written, output) = timeout(DEADLINE, async { tokio::join!(write, child.wait_with_output()) })
        .await
        .map_err(|_| Error::Tool(program, format!("it did not end in {DEADLINE:?}")))?;
    let output = output.map_err(|error| failure(program, &error))?;
    // ipvsadm goes on after a line that fails, and exits with the status of the last one.
    if !output.status.success() || (program == "ipvsadm" && !input.is_empty() && !output.stderr.is_empty()) {
        let said = String::from_utf8_lossy(&output.stderr);
        return Err(Error::Tool(
            program,
            said.lines()
                .take(2)
                .flat_map(|line| line.chars().take(300).chain([' ']))
                .collect::<String>()
                .trim()
                .to_owned(),
        ));
    }
    written.map_err(|error| failure(program, &error))?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Starts nothing for an empty script.
pub async fn load(program: &'static str, arguments: &str, script: &str) -> Result<(), Error> {
    // iptables may take minutes, and a flush of the policy rules must not go unnoticed for so long.
    let _pause = (program == "nft").then(|| Pause::if_large(script));
    if script.is_empty() { Ok(()) } else { run(program, arguments, script).await.map(drop) }
}

pub fn start(program: &'static str, arguments: &str) -> Result<Child, Error> {
    let mut command = Command::new(program);
    command.args(arguments.split_whitespace()).kill_on_drop(true);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command.spawn().map_err(|error| failure(program, &error))
}

fn failure(program: &'static str, error: &io::Error) -> Error {
    match error.kind() {
        io::ErrorKind::NotFound => Error::ToolMissing(program),
        _ => Error::Tool(program, error.to_string()),
    }
}
