//! kubectl's `test/cmd`: shell functions that run one after the other on one control plane.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::Ordering;

use anyhow::{Context, Result, ensure};
use balsa_lab::scenario::run::INTERRUPTED;
use balsa_lab::{binary, process, upstream};

use super::Options;
use super::isolated::isolated;
use super::results::Results;
use crate::conformance::spec::Spec;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/conformance/kubectl-cmd");

pub fn run(options: &Options, builds: &Path, folder: &Path, results: &mut Results) -> Result<()> {
    let (programs, log) = (folder.join("bin"), folder.join("tests.log"));
    link_programs(builds, &programs, options.upstream)?;
    let source = upstream::module("Dir", "k8s.io/kubernetes")?;
    let script = fs::read_to_string(format!("{source}/test/cmd/legacy-script.sh"))
        .context("read the list of tests")?;
    let calls = script.lines().filter_map(|line| line.trim().strip_prefix("record_command "));
    let tests: Vec<_> =
        calls.filter(|test| test.starts_with("run_") && options.chooses(test, results)).collect();
    eprintln!("tests: {}, log: {}", tests.len(), log.display());
    let home = tempfile::tempdir().context("create a temporary directory")?;
    let status =
        isolated(Path::new(SCRIPT), home.path(), &log)?.arg(source).arg(programs).args(&tests).status()?;
    let printed = fs::read(&log)?;
    for line in String::from_utf8_lossy(&printed).lines() {
        if let Some((code, test)) = line.strip_prefix("VERDICT ").and_then(|rest| rest.split_once(' ')) {
            let problem = (code != "0").then(|| "failed".to_owned());
            results
                .record(test.to_owned(), vec![Spec { name: test.to_owned(), is_serial: true, problem }])?;
        }
    }
    ensure!(
        status.success() || INTERRUPTED.load(Ordering::Relaxed),
        "a command between the tests failed: see {}",
        log.display()
    );
    Ok(())
}

fn link_programs(builds: &Path, links: &Path, on_upstream: bool) -> Result<()> {
    fs::create_dir_all(links).with_context(|| format!("create {}", links.display()))?;
    for name in ["etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "kubectl-convert"] {
        let package = if name == "etcd" {
            "go.etcd.io/etcd/server/v3"
        } else {
            &format!("k8s.io/kubernetes/cmd/{name}")
        };
        let program = if on_upstream || name.starts_with("kubectl") {
            upstream::build(&builds.join("conformance"), package, name)?
        } else {
            binary("balsa")?
        };
        process::run(Command::new("ln").arg("-sf").arg(std::path::absolute(program)?).arg(links.join(name)))?;
    }
    Ok(())
}
