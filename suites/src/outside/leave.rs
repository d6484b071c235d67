//! Moves a cluster from Balsa to etcd and kube-apiserver, with the commands of the manual.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use balsa_lab::{binary, process, upstream};

use super::Options;
use super::go_test::Module;
use super::isolated::isolated;
use super::results::Results;
use crate::conformance::spec::Spec;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/leave/run");
const TEST: &str = "leave";

pub fn run(options: &Options, builds: &Path, folder: &Path, results: &mut Results) -> Result<()> {
    ensure!(!options.upstream, "this suite always runs both Balsa and upstream");
    if !options.chooses(TEST, results) {
        return Ok(());
    }
    let etcd = Module::fetch("etcd", "go.etcd.io/etcd/tests/v3", builds)?;
    let programs = [
        std::path::absolute(binary("balsa")?)?,
        etcd.program("etcd", "go.etcd.io/etcd/server/v3")?,
        etcd.program("etcdctl", "go.etcd.io/etcd/etcdctl/v3")?,
        etcd.program("etcdutl", "go.etcd.io/etcd/etcdutl/v3")?,
        upstream::build(
            &builds.join("conformance"),
            "k8s.io/kubernetes/cmd/kube-apiserver",
            "kube-apiserver",
        )?,
        upstream::build(&builds.join("conformance"), "k8s.io/kubernetes/cmd/kubectl", "kubectl")?,
    ];
    process::run(Command::new("ln").arg("-sft").arg(folder).args(programs))?;
    let log = folder.join("leave.log");
    eprintln!("log: {}", log.display());
    let home = tempfile::tempdir().context("create a temporary directory")?;
    let status = isolated(Path::new(SCRIPT), home.path(), &log)?.arg(folder).status()?;
    let problem = (!status.success()).then(|| "failed".to_owned());
    results.record(TEST.to_owned(), vec![Spec { name: TEST.to_owned(), is_serial: true, problem }])
}
