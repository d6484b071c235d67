//! controller-runtime's own tests, with nothing changed but `KUBEBUILDER_ASSETS`.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use balsa_lab::{binary, process, upstream};

use super::go_test::{Module, Test};

/// The packages whose tests start an API server.
const PACKAGES: &str = "pkg/builder pkg/cache pkg/client pkg/client/apiutil pkg/cluster pkg/controller
    pkg/controller/controllerutil pkg/envtest pkg/handler pkg/internal/controller pkg/internal/recorder
    pkg/internal/testing/controlplane pkg/manager pkg/manager/internal/integration pkg/metrics/filters pkg/reconcile
    pkg/source pkg/webhook";

pub fn tests(builds: &Path, folder: &Path, on_upstream: bool) -> Result<Vec<Test>> {
    let module = Module::fetch("controller-runtime", "sigs.k8s.io/controller-runtime", builds)?;
    let shared = builds.join("conformance");
    upstream::build(&shared, "k8s.io/kubernetes/cmd/kubectl", "kubectl")?;
    let assets = if on_upstream {
        upstream::build(&shared, "k8s.io/kubernetes/cmd/kube-apiserver", "kube-apiserver")?;
        upstream::build(&shared, "go.etcd.io/etcd/server/v3", "etcd")?;
        shared.join("bin")
    } else {
        let mut balsa = Command::new(binary("balsa")?);
        balsa.args(["sandbox", "assets"]).arg(folder.join("assets")).env("PATH", shared.join("bin"));
        process::output(&mut balsa)?.trim().into()
    };
    let mut tests = Vec::new();
    for package in PACKAGES.split_whitespace() {
        tests.extend(module.tests(package, "")?);
    }
    tests.iter_mut().for_each(|test| test.variables.push(("KUBEBUILDER_ASSETS", assets.clone())));
    Ok(tests)
}
