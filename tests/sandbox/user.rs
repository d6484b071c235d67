//! A user without root, with a home directory that has `balsa` and `kubectl` in it.

use std::fs;
use std::os::unix::fs::chown;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_lab::{Process, binary, process};
use tempfile::TempDir;

pub const PATIENCE: Duration = Duration::from_secs(120);
const NOBODY: u32 = 65534;
/// A script that ends once the garbage collector and the namespace controller have done their work.
pub const DELETIONS: &str = r#"
    uid=$(kubectl create configmap owner -o 'jsonpath={.metadata.uid}')
    kubectl create configmap dependent
    kubectl patch configmap dependent -p "metadata: {ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: owner, uid: $uid}]}"
    kubectl delete configmap owner
    timeout 60 sh -c 'until kubectl get configmap dependent 2>&1 | grep NotFound; do sleep 0.2; done'
    kubectl create namespace doomed
    kubectl -n doomed create configmap inside
    kubectl delete namespace doomed --timeout=60s
"#;

pub struct User(TempDir);

impl User {
    pub fn new() -> Result<Self> {
        let user = Self(tempfile::tempdir()?);
        chown(user.0.path(), Some(NOBODY), Some(NOBODY))?;
        user.run("mkdir tools tmp")?;
        user.install("balsa", &binary("balsa")?)?;
        // Root's kubectl may be in a directory that the user cannot enter.
        let kubectl =
            process::output(Command::new("sh").args(["-c", "command -v kubectl"])).context("find kubectl")?;
        user.install("tools/kubectl", &fs::canonicalize(kubectl.trim())?)?;
        Ok(user)
    }

    pub fn install(&self, name: &str, program: &Path) -> Result<()> {
        // A file that this process wrote could still be open in a child of another test, and would not start.
        if fs::hard_link(program, self.path(name)).is_err() {
            process::run(Command::new("cp").arg(program).arg(self.path(name)))?;
        }
        Ok(())
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn shell(&self, script: &str) -> Command {
        let (mut command, home) = (Command::new("/bin/sh"), self.0.path());
        command.args(["-ec", script]).uid(NOBODY).gid(NOBODY).current_dir(home).env_clear().env("HOME", home);
        command.env("PATH", format!("{0}:{0}/tools:/usr/local/bin:/usr/bin:/bin", home.display()));
        command.env("BALSA_SANDBOX_TMPDIR", self.path("tmp")).env("TMPDIR", self.path("tmp"));
        command
    }

    pub fn run(&self, script: &str) -> Result<String> {
        process::output(&mut self.shell(script))
    }

    pub fn start(&self, name: &str, script: &str) -> Result<Process> {
        Process::start(&mut self.shell(script), &self.path(&format!("{name}.log")))
    }

    pub fn expect_failure(&self, script: &str, code: i32, message: &str) -> Result<()> {
        let output = self.shell(script).output()?;
        let has_message = String::from_utf8_lossy(&output.stderr).contains(message);
        ensure!(output.status.code() == Some(code) && has_message, "{script}: {output:?}");
        Ok(())
    }

    pub fn temporary_files(&self) -> Result<usize> {
        Ok(self.path("tmp").read_dir()?.count())
    }
}
