//! Runs an outside test suite, and compares its results with the list in `suites/expected`.

mod clients;
mod controller_runtime;
mod etcd;
mod expected;
mod gateway_api;
mod go_test;
mod isolated;
mod kubectl_cmd;
mod leave;
mod results;

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use balsa_lab::scenario::run::INTERRUPTED;
use clap::ValueEnum;
use regex::Regex;

use crate::conformance::run::{DUAL_STACK, HPA, run_chosen};
use crate::conformance::suite::LABEL;
use etcd::Client;
use expected::Expected;
use results::Results;

const BEYOND_CONFORMANCE: &str = "!Conformance && !Slow && !Serial && !Disruptive && !Flaky && !Alpha && !BetaOffByDefault \
    && Feature: isEmpty && Provider: isEmpty";
const ROBUSTNESS_ROUNDS: u8 = 10;
/// These tags appear only in names, so no label filter finds them.
const NEED_A_CLOUD: [&str; 2] = ["In-tree Volumes", "[Provider:"];

#[derive(Clone, Copy, ValueEnum)]
enum Name {
    /// Kubernetes' conformance suite, on a cluster with two workers
    Conformance,
    /// Kubernetes' other e2e specs that need no cloud or optional feature, on six workers in three zones
    E2e,
    /// The e2e specs of NetworkPolicy
    NetworkPolicy,
    /// The e2e specs of LoadBalancer Services
    LoadBalancer,
    /// The e2e specs of HorizontalPodAutoscalers
    Hpa,
    /// The e2e specs of dual stack
    DualStack,
    /// kubectl's test/cmd
    KubectlCmd,
    /// The packages of controller-runtime that start a control plane, on `balsa sandbox assets`
    ControllerRuntime,
    /// etcd's tests/common, with etcdctl
    EtcdCommon,
    /// etcd's tests/e2e, with etcdctl
    EtcdE2e,
    /// etcd's tests/common, with balsactl as etcdctl
    BalsactlCommon,
    /// The tests of etcdctl in etcd's tests/e2e, with balsactl as etcdctl
    BalsactlE2e,
    /// Ten rounds of etcd's exploratory robustness scenarios
    EtcdRobustness,
    /// The HTTP and gRPC profiles of the Gateway API's conformance suite
    GatewayApi,
    /// The steps of docs/how-to/leave.md, with etcd and kube-apiserver
    Leave,
    /// Client libraries and tools in Java, Python and JavaScript, OpenTofu and Ansible, on one machine
    Clients,
}

/// Run an outside test suite. Exits with 1 if a result differs from suites/expected/NAME.yaml
#[derive(clap::Parser)]
#[command(name = "suite")]
pub struct Options {
    name: Name,
    /// Run only the tests whose name matches
    #[arg(long, value_name = "REGEX")]
    focus: Option<Regex>,
    /// Continue a run that was stopped
    #[arg(long)]
    resume: bool,
    /// Run only the tests that did not pass when they last ran
    #[arg(long, conflicts_with = "resume")]
    failed: bool,
    /// Test upstream's binaries instead, to see which tests fail with them too
    #[arg(long)]
    upstream: bool,
    /// Directory for binaries, logs and results
    #[arg(long, default_value = "target")]
    folder: PathBuf,
}

impl Name {
    fn text(self) -> String {
        self.to_possible_value().expect("no name is skipped").get_name().to_owned()
    }
}

impl Options {
    fn chooses(&self, test: &str, results: &Results) -> bool {
        self.focus.as_ref().is_none_or(|focus| focus.is_match(test))
            && match results.has_passed(test) {
                Some(has_passed) => !(self.resume || self.failed && has_passed),
                None => !self.failed,
            }
    }
}

/// Returns whether all results are as expected.
pub fn run(options: &Options) -> Result<bool> {
    let (name, builds) = (options.name.text(), std::path::absolute(&options.folder)?);
    let expected = Expected::load(&name)?;
    let expected = if options.upstream { expected.of_upstream() } else { expected };
    let folder = builds.join("suite").join(if options.upstream { name + "-upstream" } else { name });
    std::fs::create_dir_all(&folder).with_context(|| format!("create {}", folder.display()))?;
    let is_whole = options.focus.is_none() && !options.failed;
    let mut results =
        if is_whole && !options.resume { Results::clear(&folder)? } else { Results::load(&folder)? };
    run_tests(options, &builds, &folder, &mut results)?;
    ensure!(!INTERRUPTED.load(Ordering::Relaxed), "the run was stopped: --resume continues it");
    let specs = results.specs(options.focus.as_ref());
    ensure!(!specs.is_empty(), "no test has run: check --focus and --failed");
    let differences = expected.differences(&specs, is_whole);
    differences.iter().for_each(|difference| println!("{difference}"));
    let passed = specs.iter().filter(|spec| spec.problem.is_none()).count();
    println!("{passed} of {} passed; {} results are unexpected", specs.len(), differences.len());
    Ok(differences.is_empty())
}

fn run_tests(options: &Options, builds: &Path, folder: &Path, results: &mut Results) -> Result<()> {
    let etcd = |package, client| etcd::tests(builds, folder, package, client, options.upstream);
    let mut tests = match options.name {
        Name::Conformance => return run_e2e(options, LABEL, builds, results),
        Name::E2e => return run_e2e(options, BEYOND_CONFORMANCE, builds, results),
        Name::NetworkPolicy => return run_e2e(options, "Feature: consistsOf NetworkPolicy", builds, results),
        Name::LoadBalancer => return run_e2e(options, "Feature: consistsOf LoadBalancer", builds, results),
        Name::Hpa => return run_e2e(options, HPA, builds, results),
        Name::DualStack => return run_e2e(options, DUAL_STACK, builds, results),
        Name::GatewayApi => return gateway_api::run(options, builds, folder, results),
        Name::EtcdRobustness => {
            let tests = etcd("./robustness", Client::Etcdctl)?;
            let round = |round| tests.iter().cloned().map(move |test| test.in_round(round));
            (1..=ROBUSTNESS_ROUNDS).flat_map(round).collect()
        }
        Name::Leave => return leave::run(options, builds, folder, results),
        Name::Clients => return clients::run(options, builds, folder, results),
        Name::KubectlCmd => return kubectl_cmd::run(options, builds, folder, results),
        Name::ControllerRuntime => controller_runtime::tests(builds, folder, options.upstream)?,
        Name::EtcdCommon => etcd("common", Client::Etcdctl)?,
        Name::EtcdE2e => etcd("e2e", Client::Etcdctl)?,
        Name::BalsactlCommon => etcd("common", Client::Balsactl)?,
        Name::BalsactlE2e => etcd("e2e", Client::Balsactl)?,
    };
    tests.retain(|test| options.chooses(&test.title(), results));
    let started = Instant::now();
    let (timed, others): (Vec<_>, Vec<_>) = tests.into_iter().partition(etcd::is_timed);
    go_test::run_all(&others, go_test::SIDE_BY_SIDE, folder, results)?;
    go_test::run_all(&timed, 1, folder, results)?;
    println!("the tests took {:.0} s; logs are in {}", started.elapsed().as_secs_f64(), folder.display());
    Ok(())
}

fn run_e2e(options: &Options, labels: &str, builds: &Path, results: &mut Results) -> Result<()> {
    let folder = &builds.join("conformance");
    ensure!(!options.upstream, "the lab cannot run upstream's kubelet: see ./dev conformance --mixes");
    std::fs::create_dir_all(folder).with_context(|| format!("create {}", folder.display()))?;
    for spec in run_chosen(folder, labels, None, |spec| {
        !NEED_A_CLOUD.iter().any(|tag| spec.name.contains(tag)) && options.chooses(&spec.name, results)
    })? {
        if !spec.problem.as_ref().is_some_and(|problem| problem.starts_with("interrupted")) {
            results.record(spec.name.clone(), vec![spec])?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::conformance::spec::tests::spec;

    #[test]
    fn flags_choose_by_the_saved_results() {
        let folder = tempfile::tempdir().unwrap();
        let mut results = Results::clear(folder.path()).unwrap();
        results.record("passed".into(), vec![spec("a", None)]).unwrap();
        results.record("failed".into(), vec![spec("b", None), spec("c", Some("failed"))]).unwrap();
        let results = Results::load(folder.path()).unwrap();
        for (flag, chosen) in [("--resume", "new"), ("--failed", "failed"), ("--focus=ss", "passed")] {
            let options = Options::parse_from(["suite", "etcd-e2e", flag]);
            for test in ["passed", "failed", "new"] {
                assert_eq!(options.chooses(test, &results), test == chosen, "{flag} {test}");
            }
        }
    }

    #[test]
    fn every_suite_has_a_valid_list() {
        for name in Name::value_variants() {
            Expected::load(&name.text()).unwrap();
        }
    }
}
