//! Runs a program of the host, such as `mount`, with a deadline.

use std::io;
use std::process::{Output, Stdio};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::Command;

use crate::limits;

/// Kills a process group when it is dropped: `mount` leaves the work to a child, which must not mount later.
struct Group(Option<Pid>);

/// The error of a program that fails has its own words.
pub async fn run(command: &mut Command) -> io::Result<()> {
    let output = output(command).await?;
    if output.status.success() {
        return Ok(());
    }
    let (program, said) = (command.as_std().get_program().display(), String::from_utf8_lossy(&output.stderr));
    Err(io::Error::other(format!("{program} ended with {}: {}", output.status, said.trim())))
}

pub async fn output(command: &mut Command) -> io::Result<Output> {
    let program = command.as_std().get_program().display().to_string();
    let child =
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).process_group(0).spawn();
    let child = child.map_err(|error| {
        io::Error::new(error.kind(), format!("start {program}: {error}; install it on this node"))
    })?;
    let mut group = Group(child.id().map(|id| Pid::from_raw(id.cast_signed())));
    let ended = tokio::time::timeout(limits::VOLUME_COMMAND, child.wait_with_output()).await;
    let output = ended
        .map_err(|_| io::Error::other(format!("{program} did not end in {:?}", limits::VOLUME_COMMAND)))?;
    group.0 = None;
    output
}

/// Writes `question` to the program and returns its output. The caller sets the deadline.
pub async fn ask(command: &mut Command, question: String) -> io::Result<Vec<u8>> {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .spawn()?;
    let mut group = Group(child.id().map(|id| Pid::from_raw(id.cast_signed())));
    let input = child.stdin.take();
    let write = async move {
        // A program may answer without reading.
        input.ok_or(io::ErrorKind::BrokenPipe)?.write_all(question.as_bytes()).await.or(Ok(()))
    };
    let ((), answer, said) =
        tokio::try_join!(write, bounded(child.stdout.take()), bounded(child.stderr.take()))?;
    let status = child.wait().await?;
    group.0 = None;
    if !status.success() {
        return Err(io::Error::other(format!(
            "it ended with {status}: {}",
            String::from_utf8_lossy(&said).trim()
        )));
    }
    Ok(answer)
}

async fn bounded(pipe: Option<impl AsyncRead + Unpin>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    pipe.ok_or(io::ErrorKind::BrokenPipe)?.take(limits::ANSWER_BYTES + 1).read_to_end(&mut bytes).await?;
    if bytes.len() as u64 > limits::ANSWER_BYTES {
        return Err(io::Error::other(format!("it wrote more than {} bytes", limits::ANSWER_BYTES)));
    }
    Ok(bytes)
}

impl Drop for Group {
    fn drop(&mut self) {
        if let Some(leader) = self.0 {
            killpg(leader, Signal::SIGKILL).ok();
        }
    }
}
