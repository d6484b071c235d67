//! Builds the tests of an outside Go module, and runs each in network and process namespaces of its own.
//!
//! So tests with fixed ports can run side by side, a panic costs one test, and no server is left running.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;

use anyhow::{Context, Result};
use balsa_lab::process::{output, run};
use balsa_lab::scenario::run::INTERRUPTED;

use super::isolated::isolated;
use super::results::Results;
use crate::conformance::spec::{self, Spec};

/// Most of a test's time is spent waiting.
pub const SIDE_BY_SIDE: usize = 3;

/// An outside module, as one of the modules in `suites/` requires it.
pub struct Module {
    ours: PathBuf,
    path: &'static str,
    binaries: PathBuf,
    /// A writable copy, because tests create files beside their source.
    pub source: PathBuf,
}

#[derive(Clone)]
pub struct Test {
    package: &'static str,
    pub name: String,
    binary: PathBuf,
    source: PathBuf,
    pub arguments: Vec<String>,
    pub variables: Vec<(&'static str, PathBuf)>,
    /// Whether the binary takes ginkgo's flags.
    has_ginkgo: bool,
    /// Tells repetitions of a test apart.
    round: Option<u8>,
}

impl Module {
    pub fn fetch(name: &str, path: &'static str, builds: &Path) -> Result<Self> {
        eprintln!("building the tests of {path} (some minutes the first time)");
        let (ours, binaries) =
            (Path::new(env!("CARGO_MANIFEST_DIR")).join(name), builds.join("suite/go").join(name));
        fs::create_dir_all(&binaries).with_context(|| format!("create {}", binaries.display()))?;
        run(go(&ours).args(["mod", "download", path]))?;
        let cached = PathBuf::from(output(go(&ours).args(["list", "-m", "-f", "{{.Dir}}", path]))?.trim());
        run(Command::new("cp").args(["-ru", "--no-preserve=mode"]).arg(&cached).arg(&binaries))?;
        let source = binaries.join(cached.file_name().context("go names no directory")?);
        // Go's module archives have no file modes.
        run(Command::new("find").arg(&source).args(["-name", "*.sh", "-exec", "chmod", "+x", "{}", "+"]))?;
        Ok(Self { ours, path, binaries, source })
    }

    pub fn program(&self, name: &str, package: &str) -> Result<PathBuf> {
        self.compile(&["build"], name, package)
    }

    /// A package that starts with `./` is one of ours, and runs in the outside module's folder of that name.
    pub fn tests(&self, package: &'static str, tags: &str) -> Result<Vec<Test>> {
        let (path, package) = match package.strip_prefix("./") {
            Some(own) => (package.to_owned(), own),
            None => (format!("{}/{package}", self.path), package),
        };
        let source = self.source.join(package);
        let name = format!("{}.test", package.replace('/', "-"));
        let binary = self.compile(&["test", "-c", "-vet=off", "-tags", tags], &name, &path)?;
        let help = Command::new(&binary).arg("-h").current_dir(&source).output().context("run the tests")?;
        let has_ginkgo =
            String::from_utf8_lossy(&[help.stdout, help.stderr].concat()).contains("ginkgo.json-report");
        let names = output(Command::new(&binary).arg("-test.list=^Test").current_dir(&source))?;
        let (arguments, variables) = (Vec::new(), Vec::new());
        let test = Test { package, name, binary, source, arguments, variables, has_ginkgo, round: None };
        let names = names.lines().filter(|line| line.starts_with("Test"));
        Ok(names.map(|name| Test { name: name.to_owned(), ..test.clone() }).collect())
    }

    pub fn compile(&self, subcommand: &[&str], name: &str, package: &str) -> Result<PathBuf> {
        let binary = self.binaries.join(name);
        run(go(&self.ours)
            .args(subcommand)
            .args(["-trimpath", "-ldflags=-s -w", "-o"])
            .arg(&binary)
            .arg(package))?;
        Ok(binary)
    }
}

fn go(module: &Path) -> Command {
    let mut command = Command::new("go");
    command.env("CGO_ENABLED", "0").current_dir(module);
    command
}

/// Stops early at Ctrl-C. The tests that it interrupts get no result.
pub fn run_all(tests: &[Test], side_by_side: usize, logs: &Path, results: &mut Results) -> Result<()> {
    let (next, (sender, finished)) = (AtomicUsize::new(0), mpsc::sync_channel(side_by_side));
    std::thread::scope(|scope| {
        for sender in vec![sender; side_by_side] {
            let next = &next;
            scope.spawn(move || {
                while !INTERRUPTED.load(Ordering::Relaxed)
                    && let Some(test) = tests.get(next.fetch_add(1, Ordering::Relaxed))
                {
                    let specs = test.run(logs);
                    if INTERRUPTED.load(Ordering::Relaxed) || sender.send((test.title(), specs)).is_err() {
                        break;
                    }
                }
            });
        }
        for ((title, specs), number) in finished.into_iter().zip(1..) {
            results.record(title.clone(), specs?)?;
            let verdict = if results.has_passed(&title) == Some(true) { "passed" } else { "did not pass" };
            eprintln!("{number}/{}: {title} {verdict}", tests.len());
        }
        Ok(())
    })
}

impl Test {
    pub fn in_round(self, round: u8) -> Self {
        Self { round: Some(round), ..self }
    }

    pub fn title(&self) -> String {
        self.title_of(&self.name)
    }

    fn title_of(&self, name: &str) -> String {
        let round = self.round.map(|round| format!("-round{round}")).unwrap_or_default();
        format!("{}{round}.{name}", self.package)
    }

    fn run(&self, logs: &Path) -> Result<Vec<Spec>> {
        let scratch = tempfile::tempdir().context("create a temporary directory")?;
        let report = scratch.path().join("ginkgo.json");
        let log = logs.join(format!("{}.log", self.title().replace('/', "-")));
        let mut command = isolated(&self.binary, scratch.path(), &log)?;
        command
            .args(["-test.v", "-test.timeout=10m", &format!("-test.run=^{}$", self.name)])
            .args(&self.arguments);
        if self.has_ginkgo {
            command.args(["-ginkgo.no-color", "-ginkgo.json-report"]).arg(&report);
        }
        let status =
            command.envs(self.variables.clone()).current_dir(&self.source).status().context("run unshare")?;
        let verdicts = verdicts(&self.name, &String::from_utf8_lossy(&fs::read(log)?), status.success());
        let mut specs = if report.try_exists()? { spec::read(&report)? } else { Vec::new() };
        specs.iter_mut().for_each(|spec| spec.name = format!("{}: {}", self.package, spec.name));
        // The set-up of a suite can fail without a failed spec.
        let explains =
            |spec: &Spec| spec.problem.as_ref().is_some_and(|problem| !problem.starts_with("skipped"));
        if specs.is_empty() || !status.success() && !specs.iter().any(explains) {
            specs.extend(verdicts.into_iter().map(|(name, problem)| Spec {
                name: self.title_of(&name),
                is_serial: false,
                problem: problem.map(str::to_owned),
            }));
        }
        Ok(specs)
    }
}

/// Reads the output of `go test -v`, and returns names with their problems. If only some subtests failed, these stand for
/// the test, so that a list of known failures does not excuse the others.
fn verdicts(test: &str, log: &str, has_succeeded: bool) -> Vec<(String, Option<&'static str>)> {
    let leaves = |verdict: &str| -> Vec<&str> {
        let names = log.lines().filter_map(|line| line.split_once(verdict)?.1.split(' ').next());
        let is_parent =
            |name| ["PASS", "SKIP", "FAIL"].iter().any(|any| log.contains(&format!("--- {any}: {name}/")));
        names.filter(|name| !is_parent(*name)).collect()
    };
    let (passed, failed) = (leaves("--- PASS: "), leaves("--- FAIL: "));
    if has_succeeded {
        // Go calls a test passed even if all of its subtests skipped themselves.
        return vec![(test.to_owned(), passed.is_empty().then_some("skipped"))];
    }
    let names = if passed.is_empty() || failed.is_empty() { vec![test] } else { failed };
    names.into_iter().map(|name| (name.to_owned(), Some("failed"))).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_test_passes_only_if_something_of_it_ran() {
        for (log, has_succeeded, name, problem) in [
            ("--- PASS: T (1s)", true, "T", None),
            ("--- PASS: T (1s)\n    --- SKIP: T/a (0s)\n    --- PASS: T/b (1s)", true, "T", None),
            ("--- PASS: T (0s)\n    --- SKIP: T/a (0s)", true, "T", Some("skipped")),
            ("testing: warning: no tests to run\nPASS", true, "T", Some("skipped")),
            ("--- FAIL: T (1s)\n    --- FAIL: T/a (1s)", false, "T", Some("failed")),
            (
                "--- FAIL: T (1s)\n    --- FAIL: T/a (1s)\n    --- PASS: T/b (1s)",
                false,
                "T/a",
                Some("failed"),
            ),
            ("--- PASS: T (1s)\nleaked goroutines", false, "T", Some("failed")),
        ] {
            assert_eq!(super::verdicts("T", log, has_succeeded), [(name.to_owned(), problem)], "{log}");
        }
    }
}
