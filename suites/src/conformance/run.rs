//! A run: build, choose, bring up a cluster, run the specs that may share it, then the serial ones.

use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_lab::cluster::kube_cluster::{KubeCluster, Setup, StockParts};
use balsa_lab::scenario::Disk;
use balsa_lab::scenario::run::INTERRUPTED;
use balsa_lab::topology::{Kind, Topology};
use balsa_lab::{Network, Target, sweep};
use tempfile::TempDir;

use super::outcomes::Outcomes;
use super::progress::Progress;
use super::spec::{self, Spec};
use super::suite::{LABEL, Suite};
use super::{images, registry, wider};

/// Until the nodes are ready, which import images first.
const START_MAX: Duration = Duration::from_secs(300);
const WORKERS: u8 = 2;
/// Specs side by side: most of their time is spent waiting.
const PROCESSES: usize = 6;

pub(crate) const DUAL_STACK: &str = "Feature: consistsOf IPv6DualStack";

pub(crate) const HPA: &str = "Feature: consistsOf HPA";

/// Which specs to run.
pub struct Choice<'a> {
    /// A regular expression over names.
    pub focus: Option<&'a str>,
    /// Only those that did not pass when they last ran.
    pub open: bool,
}

#[derive(Clone, Copy)]
pub(crate) enum Shape {
    Usual,
    Wider { is_dual_stack: bool },
}

/// Specs that run together.
struct Phase {
    name: &'static str,
    processes: usize,
    specs: Vec<Spec>,
}

/// Runs the chosen specs and returns how each went; `folder` holds all that is made, with logs and reports.
pub fn run(folder: &Path, choice: &Choice) -> Result<Vec<Spec>> {
    run_labelled(folder, choice, LABEL)
}

/// The same among upstream's specs that match a label filter of ginkgo.
pub fn run_labelled(folder: &Path, choice: &Choice, labels: &str) -> Result<Vec<Spec>> {
    let outcomes = Outcomes::load(folder)?;
    run_chosen(folder, labels, choice.focus, |spec| !choice.open || outcomes.is_open(spec))
}

pub(crate) fn run_chosen(
    folder: &Path,
    labels: &str,
    focus: Option<&str>,
    is_chosen: impl Fn(&Spec) -> bool,
) -> Result<Vec<Spec>> {
    eprintln!("building the suite (some ten minutes the first time)");
    let suite = Suite::build(folder)?;
    let mut outcomes = Outcomes::load(folder)?;
    let mut specs = suite.labelled(labels, focus)?;
    specs.retain(is_chosen);
    ensure!(!specs.is_empty(), "no spec of {} with the labels {labels} matches", suite.version());
    eprintln!("making images");
    let (mut archives, is_wider) = (vec![images::ensure(&suite)?], labels != LABEL);
    let sidecars = tempfile::tempdir_in(folder).context("make a folder for images")?;
    if is_wider && specs.iter().any(|spec| spec.sig() == "sig-storage") {
        archives.extend(wider::sidecar_images(&suite, sidecars.path())?);
    }
    let shape = if is_wider { Shape::Wider { is_dual_stack: labels == DUAL_STACK } } else { Shape::Usual };
    eprintln!("starting a cluster for {} specs of {}", specs.len(), suite.version());
    let (_data, mut cluster) = start_cluster(&folder.join("cluster"), shape, archives, StockParts::new())?;
    if is_wider {
        wider::prepare(&suite, &cluster)?;
    }
    let _registry = registry::serve(images::served_folder(&suite), &cluster)?;
    // The autoscaler's specs of tolerance need more than a core, to within a few percent.
    let (serial, shared) =
        specs.into_iter().partition(|spec| spec.is_serial || spec.name.contains("(configurable tolerance)"));
    let processes = match labels {
        LABEL => PROCESSES,
        // Their pods must really get the CPU time that they try to use, up to 0.7 cores for each spec.
        HPA => std::thread::available_parallelism().map_or(1, usize::from).min(PROCESSES),
        _ => 2 * PROCESSES,
    };
    let phases = [
        Phase { name: "shared", processes, specs: shared },
        Phase { name: "serial", processes: 1, specs: serial },
    ];
    let mut done = Vec::new();
    for phase in phases.iter().filter(|phase| !phase.specs.is_empty()) {
        if !INTERRUPTED.load(Ordering::Relaxed) {
            let specs = phase.run(&suite, &cluster)?;
            outcomes.note(&specs)?;
            done.extend(specs);
        }
    }
    for (_, text) in cluster.deaths() {
        eprintln!("{text}");
    }
    Ok(done)
}

/// Returns a ready cluster with one control plane, and the folder of its data, which must outlive it.
pub(crate) fn start_cluster(
    logs: &Path,
    shape: Shape,
    images: Vec<PathBuf>,
    stock: StockParts,
) -> Result<(TempDir, KubeCluster)> {
    sweep::sweep()?;
    let data = sweep::temp_dir().context("make a data directory")?;
    std::fs::create_dir_all(logs).with_context(|| format!("create {}", logs.display()))?;
    let workers = if matches!(shape, Shape::Usual) { WORKERS } else { wider::WORKERS };
    let setup = Setup {
        topology: Topology { kind: Kind::Stacked, members: 1, workers },
        data: data.path().to_owned(),
        folder: logs.to_owned(),
        disk: Disk::Plain,
        store: Target::Balsa,
        images,
    };
    let mut network = Network::create()?;
    if let Shape::Wider { is_dual_stack } = shape {
        wider::configure(&setup.topology, data.path(), is_dual_stack)?;
        if is_dual_stack {
            network.enable_ipv6();
        }
    }
    let mut cluster = KubeCluster::start_mixed(setup, network, stock)?;
    cluster.wait_ready(START_MAX)?;
    Ok((data, cluster))
}

impl Phase {
    fn run(&self, suite: &Suite, cluster: &KubeCluster) -> Result<Vec<Spec>> {
        let folder = suite.folder();
        let (report, log) = (format!("{}.json", self.name), folder.join(format!("{}.log", self.name)));
        eprintln!("specs: {}, side by side: {}, log: {}", self.specs.len(), self.processes, log.display());
        let host = cluster.clients_host().context("the lab's clients have a host")?;
        let mut ginkgo = host.command(suite.program("ginkgo"));
        ginkgo.args(["run", "-v", "--no-color", "--timeout=24h"]);
        ginkgo.arg(format!("--procs={}", self.processes));
        ginkgo.arg(format!("--output-dir={}", folder.display())).arg(format!("--json-report={report}"));
        ginkgo.args(self.specs.iter().map(|spec| format!("--focus={}$", quoted(&spec.name))));
        ginkgo.arg(suite.program("e2e.test")).args(["--", "--provider=skeleton"]);
        // The AppArmor specs ask for a distribution by name.
        let has_app_armor = Path::new("/sys/kernel/security/apparmor").exists();
        ginkgo.args(has_app_armor.then_some("--node-os-distro=ubuntu"));
        ginkgo.arg(format!("--num-nodes={}", cluster.setup().topology.workers));
        ginkgo.arg(format!("--kubeconfig={}", cluster.kubeconfig().display()));
        ginkgo.arg(format!("--kubectl-path={}", suite.program("kubectl").display()));
        follow(&mut ginkgo, &log, self.specs.len())?;
        let specs = spec::read(&folder.join(report))?;
        ensure!(!specs.is_empty(), "ginkgo ended without a report: {} says why", log.display());
        Ok(specs)
    }
}

/// Runs ginkgo to its end and tells how it goes. Its exit code says only what the report does.
fn follow(ginkgo: &mut Command, log: &Path, specs: usize) -> Result<()> {
    let mut log = File::create(log).with_context(|| format!("create {}", log.display()))?;
    let errors = log.try_clone().context("share the log")?;
    let mut child =
        ginkgo.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(errors).spawn().context("run ginkgo")?;
    let mut progress = Progress::new(specs);
    for line in BufReader::new(child.stdout.take().expect("its output is piped")).split(b'\n') {
        let mut line = line.context("read what ginkgo says")?;
        if let Some(told) = progress.read(&String::from_utf8_lossy(&line)) {
            eprintln!("{told}");
        }
        line.push(b'\n');
        log.write_all(&line).context("write ginkgo's log")?;
    }
    child.wait().context("wait for ginkgo").map(drop)
}

/// As a regular expression that matches only this text.
fn quoted(text: &str) -> String {
    let quote = |letter: char| letter.is_ascii_punctuation().then_some('\\').into_iter().chain([letter]);
    text.chars().flat_map(quote).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_taken_literally() {
        assert_eq!(quoted("[sig-cli] a.b (c)"), r"\[sig\-cli\] a\.b \(c\)");
    }
}
