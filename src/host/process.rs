//! Finds the running `balsa up` of a data directory in `/proc`.

#![expect(clippy::disallowed_methods, reason = "reads /proc and pid files, for `upgrade`, `down` and chaos")]

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::host::layout::Layout;
use crate::host::lock;

pub struct Process {
    pub pid: i32,
}

impl Process {
    pub fn own() -> Self {
        Self { pid: std::process::id().cast_signed() }
    }

    /// Fails only if the parts run as separate processes.
    ///
    /// The open lock file proves that the pid was not reused. Trying the lock could make a restarting process fail.
    pub fn find(layout: &Layout) -> Result<Option<Self>> {
        let Ok(pid) = std::fs::read_to_string(layout.pid_file()).unwrap_or_default().trim().parse() else {
            ensure!(
                !lock::is_held(layout),
                "this machine runs with --only: stop its processes, and use balsa upgrade --offline"
            );
            return Ok(None);
        };
        Ok(Some(Self { pid }).filter(|process| process.has_open(&layout.lock_file())))
    }

    pub fn has_open(&self, file: &Path) -> bool {
        let mut open = std::fs::read_dir(self.file("fd")).into_iter().flatten().flatten();
        open.any(|entry| is_same_file(&entry.path(), file))
    }

    /// A process that has exited has no program, even before its parent waits for it.
    pub fn is_alive(&self) -> bool {
        self.file("exe").read_link().is_ok()
    }

    pub fn file(&self, name: &str) -> PathBuf {
        format!("/proc/{}/{name}", self.pid).into()
    }

    pub fn runs(&self, program: &Path) -> bool {
        is_same_file(&self.file("exe"), program)
    }

    pub fn arguments(&self) -> Result<Vec<OsString>> {
        Ok(self.words("cmdline")?.into_iter().skip(1).collect())
    }

    pub fn environment(&self) -> Result<Vec<(String, String)>> {
        let pair = |word: &OsString| {
            word.to_str()?.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()))
        };
        Ok(self.words("environ")?.iter().filter_map(pair).collect())
    }

    fn words(&self, name: &str) -> Result<Vec<OsString>> {
        let path = self.file(name);
        let bytes = std::fs::read(&path).with_context(|| format!("read {}", path.display()))?;
        let words = bytes.strip_suffix(&[0]).unwrap_or(&bytes).split(|byte| *byte == 0);
        Ok(words.map(|word| OsStr::from_bytes(word).to_owned()).collect())
    }
}

pub fn is_same_file(one: &Path, other: &Path) -> bool {
    let id = |path: &Path| path.metadata().ok().map(|found| (found.dev(), found.ino()));
    id(one).is_some_and(|one| Some(one) == id(other))
}
