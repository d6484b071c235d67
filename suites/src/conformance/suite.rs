//! The suite's programs, built from the Go module beside this crate, and what they say of themselves.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use balsa_lab::process::{output, run};
use balsa_lab::upstream;

use super::spec::{self, Spec};

/// The module lists these, too: `conformance/suite.go`.
const PROGRAMS: [&str; 9] = [
    "./csi",
    "github.com/onsi/ginkgo/v2/ginkgo",
    "k8s.io/kubernetes/cmd/kubectl",
    "k8s.io/kubernetes/test/images/agnhost",
    "k8s.io/kubernetes/test/images/nonewprivs",
    "k8s.io/kubernetes/test/images/regression-issue-74839",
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
        let suite = Self { folder: folder.to_owned(), version: upstream::kubernetes_version()? };
        run(upstream::compiler("build", &suite.program(""))?.args(PROGRAMS))?;
        run(upstream::compiler("test", &suite.program("e2e.test"))?.args(["-c", "-vet=off", SPECS]))?;
        Ok(suite)
    }

    /// Builds one program of the module under `name`, and returns its path.
    pub fn build_one(folder: &Path, package: &str, name: &str) -> Result<PathBuf> {
        upstream::build(folder, package, name)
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
