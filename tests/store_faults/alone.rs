//! One process of the store with settings of the test's choice.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use anyhow::{Context, Result};
use balsa_lab::Process;
use tempfile::TempDir;

use crate::loopback::Urls;
use crate::members::SERVING;

const START: Duration = Duration::from_secs(30);

/// Where a process may live: a folder and two ports.
pub struct Place {
    dir: TempDir,
    urls: Urls,
}

impl Place {
    pub fn new() -> Result<Self> {
        let dir = tempfile::tempdir().context("make a folder")?;
        Ok(Self { dir, urls: Urls::reserve() })
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub fn data_dir(&self) -> PathBuf {
        self.path("data")
    }

    pub fn address(&self) -> String {
        self.urls.client.replace("http://", "")
    }

    pub fn endpoint(&self) -> String {
        self.urls.client.clone()
    }

    /// Runs in its folder, and knows no variable but those of the test.
    pub fn command(&self) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_balsa"));
        command.arg("store").current_dir(self.dir.path()).env_clear();
        command
    }

    /// What every member must be told.
    pub fn flags(&self) -> Vec<String> {
        let settings = self.settings();
        settings.into_iter().map(|(name, value)| format!("--{name}={value}")).collect()
    }

    /// The same as a configuration file, with more lines.
    pub fn write_file(&self, name: &str, more: &str) -> Result<()> {
        let lines = self.settings().map(|(name, value)| format!("{name}: {value}\n"));
        std::fs::write(self.path(name), lines.concat() + more).context("write the configuration file")
    }

    fn settings(&self) -> [(&'static str, String); 6] {
        [
            ("data-dir", self.data_dir().display().to_string()),
            ("listen-client-urls", self.endpoint()),
            ("advertise-client-urls", self.endpoint()),
            ("listen-peer-urls", self.urls.peer.clone()),
            ("initial-advertise-peer-urls", self.urls.peer.clone()),
            ("log-level", "debug".to_owned()),
        ]
    }

    /// Returns once it says that it serves, on stdout or stderr.
    pub fn start_serving(&self, command: &mut Command) -> Result<Process> {
        let mut process = Process::start(command, &self.path("output"))?;
        process.wait_for_log(SERVING, START)?;
        Ok(process)
    }

    /// A command with [`Self::flags`] and these.
    pub fn member(&self, more: &[&str]) -> Command {
        let mut command = self.command();
        command.args(self.flags()).args(more);
        command
    }
}

pub fn text(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_default()
}

/// Runs a process until it ends by itself, and returns its status and stderr.
pub fn ending(command: &mut Command) -> Result<(ExitStatus, String)> {
    let output = command.output().context("start a process")?;
    Ok((output.status, String::from_utf8_lossy(&output.stderr).into_owned()))
}
