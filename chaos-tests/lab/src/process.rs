//! Runs child processes that log to a file and die with their owner.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, dup2_stderr, dup2_stdout};

use crate::wait::eventually;

/// The line that [`say_ready`] prints.
pub(crate) const READY: &str = "ready";
/// Longest time that a clean stop may take.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

pub struct Process {
    child: Child,
    log: PathBuf,
}

impl Process {
    /// Output of both streams is appended to `log`.
    pub fn start(command: &mut Command, log: &Path) -> Result<Self> {
        let child = log_to(command, log)?.spawn().with_context(|| format!("start {command:?}"))?;
        Ok(Self { child, log: log.to_owned() })
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    pub fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// The last lines of the log, for a failure's report.
    pub fn log_tail(&self, lines: usize) -> String {
        let log = self.log();
        let skip = log.lines().count().saturating_sub(lines);
        log.lines().skip(skip).collect::<Vec<_>>().join("\n")
    }

    /// Waits for a text in the log; a process that ends before it is an error with its last lines.
    pub fn wait_for_log(&mut self, text: &str, timeout: Duration) -> Result<()> {
        let early = eventually(&format!("{text:?} in {}", self.log.display()), timeout, || {
            if self.log().contains(text) {
                return Ok(None);
            }
            self.ended().map(Some).context("not there yet")
        })?;
        match early {
            Some(status) => {
                bail!("ended with {status} before {text:?}; its last lines:\n{}", self.log_tail(20))
            }
            None => Ok(()),
        }
    }

    pub fn signal(&self, signal: Signal) -> Result<()> {
        let pid = i32::try_from(self.child.id()).context("a pid fits an i32")?;
        kill(Pid::from_raw(pid), signal).with_context(|| format!("send {signal} to {pid}"))
    }

    /// Its status, if it has ended.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// SIGKILL: nothing of the process runs any more when this returns.
    pub fn kill_nine(&mut self) -> Result<()> {
        self.child.kill().context("send SIGKILL")?;
        self.child.wait().context("reap").map(drop)
    }

    /// SIGTERM, and waits for the end.
    pub fn stop(&mut self) -> Result<ExitStatus> {
        self.signal(Signal::SIGTERM)?;
        let child = &mut self.child;
        eventually("a clean stop", STOP_TIMEOUT, || {
            child.try_wait().context("look at the process")?.context("still running")
        })
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Already gone is as good as killed.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Appends both output streams of the command to `log`, and gives it no input.
pub(crate) fn log_to<'a>(command: &'a mut Command, log: &Path) -> Result<&'a mut Command> {
    let file = File::options().create(true).append(true).open(log);
    let file = file.with_context(|| format!("open {}", log.display()))?;
    let errors = file.try_clone().context("share the log file")?;
    Ok(command.stdin(Stdio::null()).stdout(file).stderr(errors))
}

/// The first line that the command prints for `--version`.
pub fn version(mut command: Command) -> std::io::Result<String> {
    let output = command.arg("--version").output()?;
    Ok(String::from_utf8_lossy(&output.stdout).lines().next().unwrap_or_default().to_owned())
}

/// Standard output, or an error with both streams.
pub fn expect_success(what: &str, output: &Output) -> Result<String> {
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    if !output.status.success() {
        bail!("{what}: {}\n{}{stdout}", output.status, String::from_utf8_lossy(&output.stderr));
    }
    Ok(stdout)
}

/// Tells the parent that this process is ready, then closes its output so that a pipe from the parent can end before it does.
pub fn say_ready() -> Result<()> {
    println!("{READY}");
    std::io::stdout().flush().context("say that all is ready")?;
    let nothing = File::options().write(true).open("/dev/null").context("open /dev/null")?;
    dup2_stdout(&nothing).and(dup2_stderr(&nothing)).context("let go of the terminal")
}

/// Runs a command that must succeed, on this terminal.
pub fn run(command: &mut Command) -> Result<()> {
    let status = command.status().with_context(|| format!("run {command:?}"))?;
    ensure!(status.success(), "{command:?}: {status}");
    Ok(())
}

/// What a command that must succeed prints.
pub fn output(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("run {command:?}"))?;
    expect_success(&format!("{command:?}"), &output)
}
