//! The commands that an operator runs on a machine: verbs of `balsa`, kubectl and ctr.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::process::Output;

use anyhow::{Context, Result, ensure};
use balsa_lab::process::expect_success;

use super::{Machine, says, stdout_of, until};

const KUBECTL_FLAGS: &str = "--kubeconfig=/var/lib/balsa/kubeconfig";
const CTR_FLAGS: &str = "--address=/var/lib/balsa/node/runtime/containerd/containerd.sock --namespace=k8s.io";

/// Finds the printed `balsa join` line, and returns it without the program's name.
pub fn join_line_in(text: &str) -> Result<String> {
    let mut with_token = text.lines().filter(|line| line.contains("--token"));
    let found = with_token.find_map(|line| line.split_once("balsa join "));
    Ok(format!("join {}", found.with_context(|| format!("no join line in:\n{text}"))?.1))
}

impl Machine {
    /// The standard output of a verb that must succeed.
    pub fn balsa(&self, line: &str) -> Result<String> {
        expect_success(&format!("balsa {line} on {}", self.name()), &self.output(self.program(), line)?)
    }

    /// Both outputs of a verb that must fail.
    pub fn balsa_fails(&self, line: &str) -> Result<String> {
        let Output { status, stdout, stderr } = self.output(self.program(), line)?;
        let text = String::from_utf8([stdout, stderr].concat())?;
        ensure!(matches!(status.code(), Some(1..100)), "balsa {line} was not refused ({status}):\n{text}");
        Ok(text)
    }

    /// The line that `balsa token create FLAGS` prints.
    pub fn join_line(&self, flags: &str) -> Result<String> {
        join_line_in(&self.balsa(&format!("token create {flags}"))?)
    }

    /// The standard output of a kubectl that must succeed. It acts as the administrator unless `line` names a kubeconfig.
    pub fn kubectl(&self, line: &str) -> Result<String> {
        let output = self.output("kubectl", &format!("{KUBECTL_FLAGS} {line}"))?;
        expect_success(&format!("kubectl {line} on {}", self.name()), &output)
    }

    /// The standard output of a shell script that must succeed.
    pub fn sh(&self, script: &str) -> Result<String> {
        stdout_of(self.command("sh")?.args(["-ec", script]))
    }

    /// Waits until the output of kubectl contains `wanted`.
    pub fn kubectl_says(&self, line: &str, wanted: &str) -> Result<()> {
        until(&format!("kubectl {line}"), || says(&self.kubectl(line)?, wanted))
    }

    /// Applies a manifest, and tries again while the API refuses it.
    pub fn apply(&self, manifest: &str) -> Result<()> {
        let file = tempfile::NamedTempFile::new()?;
        std::fs::write(&file, manifest)?;
        let line = format!("apply --validate=false -f {}", file.path().display());
        until("the manifest is applied", || self.kubectl(&line)).map(drop)
    }

    /// Writes an empty ConfigMap through this machine's apiserver.
    pub fn write(&self, name: &str) -> Result<()> {
        self.apply(&format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{ name: {name} }}\n"))
    }

    /// Waits until these nodes are Ready.
    pub fn wait_for_nodes(&self, names: &[&str]) -> Result<()> {
        let line = format!("wait --for=condition=Ready --timeout=10s node {}", names.join(" "));
        until("the nodes are Ready", || self.kubectl(&line)).map(drop)
    }

    /// Applies `examples/hello.yaml` and waits until its pods are ready.
    pub fn run_hello(&self) -> Result<()> {
        self.apply(include_str!("../../../examples/hello.yaml"))?;
        until("hello is rolled out", || self.kubectl("rollout status deployment/hello --timeout=10s"))
            .map(drop)
    }

    /// The ids of the running containers, sandboxes included. The machine's containerd must run.
    pub fn containers(&self) -> Result<BTreeSet<String>> {
        let tasks = self.sh(&format!("ctr {CTR_FLAGS} tasks list"))?;
        let running = tasks.lines().filter(|line| line.contains("RUNNING"));
        Ok(running.filter_map(|line| line.split(' ').next()).map(str::to_owned).collect())
    }

    /// The keys, settings, binaries, orders and current run of a control plane. Another cluster must change none.
    pub fn fingerprint(&self) -> Result<String> {
        let files = self.sh("cd /var/lib/balsa; ls -d *; find pki -type f | sort | xargs sha256sum")?;
        let line = format!(
            "-n kube-system get configmap balsa-machine-{} -o jsonpath={{.data.record}}",
            self.name()
        );
        let record: serde_json::Value = serde_json::from_str(&until("the record", || self.kubectl(&line))?)?;
        Ok(format!("{files}{}\n{}", record["orders"], record["report"]["upgrade"]))
    }

    /// How many former stores the data directory keeps.
    pub fn stores_set_aside(&self) -> Result<usize> {
        let entries = std::fs::read_dir(self.data_dir())?.flatten();
        Ok(entries.filter(|entry| entry.path().join("store/member/wal").exists()).count())
    }

    fn output(&self, program: impl AsRef<OsStr>, line: &str) -> Result<Output> {
        self.command(program)?
            .args(line.split_whitespace())
            .output()
            .context("run nsenter (package util-linux)")
    }
}
