//! The suite's programs, built from the Go module beside this crate, and what they say of themselves.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::spec::{self, Spec};

/// The module lists these, too: `conformance/suite.go`.
const PROGRAMS: [&str; 7] = [
    "github.com/onsi/ginkgo/v2/ginkgo",
    "k8s.io/kubernetes/cmd/kubectl",
    "k8s.io/kubernetes/test/images/agnhost",
    "k8s.io/kubernetes/test/images/nonewprivs",
    "k8s.io/kubernetes/test/images/resource-consumer",
    "k8s.io/kubernetes/test/images/resource-consumer/consume-cpu",
    "k8s.io/sample-apiserver",
];
const SPECS: &str = "k8s.io/kubernetes/test/e2e";
pub const LABEL: &str = "Conformance";

pub struct Suite {
    /// Holds `bin`, reports and whatever else is made.
    folder: PathBuf,
    version: String,
}

impl Suite {
    /// Minutes the first time, seconds when nothing has changed.
    pub fn build(folder: &Path) -> Result<Self> {
        let suite = Self::at(folder)?;
        run(suite.compiler("build", "").args(PROGRAMS))?;
        run(suite.compiler("test", "e2e.test").args(["-c", "-vet=off", SPECS]))?;
        Ok(suite)
    }

    /// Builds one program of the module under `name`, and returns its path.
    pub fn build_one(folder: &Path, package: &str, name: &str) -> Result<PathBuf> {
        let suite = Self::at(folder)?;
        run(suite.compiler("build", name).arg(package))?;
        Ok(suite.program(name))
    }

    fn at(folder: &Path) -> Result<Self> {
        let suite = Self { folder: folder.to_owned(), version: module("Version", "k8s.io/kubernetes")? };
        let bin = suite.program("");
        std::fs::create_dir_all(&bin).with_context(|| format!("create {}", bin.display()))?;
        Ok(suite)
    }

    fn compiler(&self, verb: &str, output: &str) -> Command {
        let mut command = go(verb);
        command.args(["-trimpath", "-ldflags", &self.linker_flags(), "-o"]).arg(self.program(output));
        command
    }

    /// kubectl and the specs compare their own version with the server's.
    fn linker_flags(&self) -> String {
        let mut numbers = self.version.trim_start_matches('v').split('.');
        let (major, minor) = (numbers.next().unwrap_or_default(), numbers.next().unwrap_or_default());
        let set = |name: &str, value: &str| format!(" -X k8s.io/component-base/version.{name}={value}");
        ["-s -w", &set("gitVersion", &self.version), &set("gitMajor", major), &set("gitMinor", minor)]
            .concat()
    }

    pub fn version(&self) -> &str {
        &self.version
    }

    pub fn folder(&self) -> &Path {
        &self.folder
    }

    pub fn program(&self, name: &str) -> PathBuf {
        self.folder.join("bin").join(name)
    }

    /// Full names of all images that specs ask for.
    pub fn image_names(&self) -> Result<Vec<String>> {
        let listed = output(Command::new(self.program("e2e.test")).arg("--list-images"))?;
        Ok(listed.lines().map(str::trim).filter(|line| line.contains('/')).map(str::to_owned).collect())
    }

    /// The conformance specs whose name matches `focus`, in no particular order.
    pub fn specs(&self, focus: Option<&str>) -> Result<Vec<Spec>> {
        self.labelled(LABEL, focus)
    }

    /// The same for any label filter of ginkgo.
    pub(super) fn labelled(&self, labels: &str, focus: Option<&str>) -> Result<Vec<Spec>> {
        let report = self.folder.join("plan.json");
        let mut listing = Command::new(self.program("e2e.test"));
        listing.args(["--ginkgo.dry-run", "--ginkgo.succinct", "--provider=skeleton"]);
        listing.arg(format!("--ginkgo.label-filter={labels}"));
        listing.arg(format!("--ginkgo.json-report={}", report.display()));
        listing.args(focus.map(|focus| format!("--ginkgo.focus={focus}")));
        output(&mut listing)?;
        spec::read(&report)
    }
}

/// A field of what `go list` knows of a module.
pub fn module(field: &str, name: &str) -> Result<String> {
    let format = format!("{{{{.{field}}}}}");
    // Also fetches it, without which it has no folder.
    run(go("mod").args(["download", name]))?;
    Ok(output(go("list").args(["-m", "-f", &format, name]))?.trim().to_owned())
}

fn go(verb: &str) -> Command {
    let mut command = Command::new("go");
    // Programs without libraries run in any image.
    command.arg(verb).env("CGO_ENABLED", "0");
    command.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("conformance"));
    command
}

pub fn run(command: &mut Command) -> Result<()> {
    let status = command.status().with_context(|| format!("run {command:?}"))?;
    ensure!(status.success(), "{command:?}: {status}");
    Ok(())
}

/// What a command that must succeed prints.
pub fn output(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("run {command:?}"))?;
    let (said, complained) =
        (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    ensure!(output.status.success(), "{command:?}: {}\n{said}{complained}", output.status);
    Ok(said.into_owned())
}
