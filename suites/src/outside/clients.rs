//! Runs the client libraries and tools of `suites/clients` against a cluster on one lab machine.
//!
//! `clients/run` does each step. A check is one call of it, and passes if that exits with 0.

use std::fs::{self, File};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::atomic::Ordering;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use balsa_lab::cluster::init::BALSA_DIR;
use balsa_lab::cluster::machine::Machine;
use balsa_lab::scenario::run::INTERRUPTED;
use balsa_lab::single_node::make_busybox_image;
use balsa_lab::{Network, binary, process, sweep, upstream};

use super::Options;
use super::results::Results;
use crate::conformance::spec::Spec;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/clients/run");
/// Each wait in a check has a shorter bound. This one stops a client that hangs.
const CHECK_TIMEOUT: &str = "10m";
const SIGINT: i32 = 2;

pub fn run(options: &Options, builds: &Path, folder: &Path, results: &mut Results) -> Result<()> {
    let all = process::output(Command::new(SCRIPT).arg("list"))?;
    let checks: Vec<_> = all.lines().filter(|check| options.chooses(check, results)).collect();
    if checks.is_empty() {
        return Ok(());
    }
    let tools = builds.join("clients");
    let fetched = Command::new(SCRIPT).arg("fetch").args(&checks).env("TOOLS", &tools).status()?;
    ensure!(fetched.success(), "a client could not be installed");
    let mut variables = vec![("TOOLS", tools), ("LOGS", folder.to_owned())];
    variables.push(("BALSA", std::path::absolute(binary("balsa")?)?));
    if options.upstream {
        let package = "k8s.io/kubernetes/cmd/kube-apiserver";
        variables
            .push(("UPSTREAM", upstream::build(&builds.join("conformance"), package, "kube-apiserver")?));
    }

    sweep::sweep()?;
    let data = sweep::temp_dir().context("make a data directory")?;
    make_busybox_image(&data.path().join(BALSA_DIR).join("node/runtime/images"))?;
    let network = Network::create()?;
    let mut machine = Machine::new("m1".to_owned(), network.host("m1", 1)?, None, None);
    machine.switch_on(data.path())?;
    let step = |arguments: &[&str], log: &Path| -> Result<ExitStatus> {
        let file = File::create(log).with_context(|| format!("create {}", log.display()))?;
        let mut command = machine.command("timeout")?;
        command.args(["--foreground", CHECK_TIMEOUT, SCRIPT]).args(arguments);
        // The user's variables could name a cluster or a proxy.
        command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path))).envs(variables.clone());
        Ok(command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file).status()?)
    };

    let started = Instant::now();
    let log = folder.join("start.log");
    ensure!(step(&["start"], &log)?.success(), "the cluster did not start: see {}", log.display());
    for check in checks {
        let log = folder.join(format!("{check}.log"));
        fs::create_dir_all(log.parent().expect("it is in a folder")).context("create a folder for logs")?;
        let status = step(&["check", check], &log)?;
        // Ctrl-C may end the check before this process has noticed it.
        ensure!(status.signal() != Some(SIGINT), "the run was stopped: --resume continues it");
        if INTERRUPTED.load(Ordering::Relaxed) {
            break;
        }
        let has_passed = status.success();
        eprintln!("{check}: {}", if has_passed { "passed" } else { "failed" });
        let problem = (!has_passed).then(|| format!("see {}", log.display()));
        results.record(check.to_owned(), vec![Spec { name: check.to_owned(), is_serial: true, problem }])?;
    }
    println!("the tests took {:.0} s; logs are in {}", started.elapsed().as_secs_f64(), folder.display());
    Ok(())
}
