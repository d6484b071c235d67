//! Runs the Gateway API's conformance suite on a lab cluster. It tests the features that the GatewayClass lists.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_lab::cluster::kube_cluster::{KubeCluster, StockParts};
use balsa_lab::process::output;
use balsa_lab::{Process, binary, eventually};
use regex::Regex;
use serde_json::json;

use super::Options;
use super::go_test::Module;
use super::results::Results;
use crate::conformance::run::{Shape, start_cluster};
use crate::conformance::spec::Spec;
use crate::conformance::{images, root};

const SUITE: &str = "sigs.k8s.io/gateway-api/conformance";
const CLASS: &str = "
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: balsa, annotations: {ingress.balsa.local/service-type: LoadBalancer}}
spec: {controllerName: balsa.local/ingress}";
/// The usable address is the last of the lab's range. Whoever submits the report fills in the URL and the contact.
const FLAGS: &str = "-test.v -test.run=^TestConformance$ -test.parallel=8 -test.timeout=1h -gateway-class=balsa \
    -conformance-profiles=GATEWAY-HTTP,GATEWAY-GRPC -usable-address=10.214.0.239 -unusable-address=10.214.0.245 \
    -cleanup-base-resources=false -organization=balsa -project=balsa -url=https://balsa.local -contact=none";

pub fn run(options: &Options, builds: &Path, folder: &Path, results: &mut Results) -> Result<()> {
    ensure!(!options.upstream, "upstream has no implementation of the Gateway API");
    let module = Module::fetch("gateway-api", SUITE, builds)?;
    let suite = module.compile(&["test", "-c", "-vet=off"], "conformance.test", SUITE)?;
    let mut unchosen = quoted_in(&module, r#"ShortName: +"\K\w+"#)?;
    unchosen.retain(|name| !options.chooses(name, results));
    let scratch = tempfile::tempdir_in(folder).context("make a folder for images")?;
    let archives = make_images(&module, scratch.path())?;
    let (_data, cluster) = start_cluster(&folder.join("cluster"), Shape::Usual, archives, StockParts::new())?;
    let _ingress = start_ingress(&cluster, builds, folder)?;

    let (log, report) = (folder.join("tests.log"), folder.join("report.yaml"));
    eprintln!("log: {}, report: {}", log.display(), report.display());
    let file = File::create(&log).with_context(|| format!("create {}", log.display()))?;
    let mut command = cluster.clients_host().context("the lab's clients have a host")?.command(suite);
    command.args(FLAGS.split_whitespace()).args([
        "-version",
        env!("CARGO_PKG_VERSION"),
        "-skip-tests",
        &unchosen.join(","),
    ]);
    command.arg("-report-output").arg(report).env("KUBECONFIG", cluster.kubeconfig());
    let status = command.stdout(file.try_clone()?).stderr(file).status().context("run the suite")?;

    // The suite skips the tests of other features and profiles.
    let verdict = Regex::new(r"--- (PASS|FAIL): TestConformance/(\w+) ")?;
    let mut is_explained = status.success();
    for found in verdict.captures_iter(&String::from_utf8_lossy(&fs::read(&log)?)) {
        let problem = (&found[1] == "FAIL").then(|| "failed".to_owned());
        is_explained |= problem.is_some();
        results.record(
            found[2].to_owned(),
            vec![Spec { name: found[2].to_owned(), is_serial: false, problem }],
        )?;
    }
    ensure!(is_explained, "the suite failed outside its tests: {} says why", log.display());
    Ok(())
}

/// Finds the distinct matches of a Perl pattern in the suite's tests and manifests.
fn quoted_in(module: &Module, pattern: &str) -> Result<Vec<String>> {
    let found =
        output(Command::new("grep").args(["-rhoP", pattern, "base", "tests"]).current_dir(&module.source))?;
    let mut found: Vec<_> = found.lines().map(str::to_owned).collect();
    found.sort();
    found.dedup();
    Ok(found)
}

/// Every image is the echo server. That includes CoreDNS, which must be ready, but which only UDPRoutes use.
fn make_images(module: &Module, folder: &Path) -> Result<Vec<PathBuf>> {
    let echo = fs::read(module.program("echo-basic", &format!("{SUITE}/echo-basic"))?)?;
    for (index, name) in quoted_in(module, r"image: \K\S+")?.iter().enumerate() {
        let image = json!({ "name": name, "user": "65532", "entrypoint": ["/echo-basic"] });
        root::write(&folder.join(format!("{index}/image.json")), image.to_string().as_bytes(), 0o644)?;
        root::write(&folder.join(format!("{index}/root/echo-basic")), &echo, 0o755)?;
    }
    images::pack_folders(folder)
}

fn start_ingress(cluster: &KubeCluster, builds: &Path, folder: &Path) -> Result<Process> {
    let definitions =
        Module::fetch("gateway-api", "sigs.k8s.io/gateway-api", builds)?.source.join("config/crd/standard");
    output(cluster.kubectl(&["create", "--validate=false", "-f"]).arg(definitions))?;
    let mut command = cluster.machines()[0].command(binary("balsa")?)?;
    let ingress = Process::start(
        command.args(["up", "--only=ingress", "--log-level=info"]),
        &folder.join("ingress.log"),
    )?;
    eventually("the GatewayClass is accepted", Duration::from_secs(120), || {
        cluster.apply(CLASS)?;
        cluster.kubectl_ok(&["wait", "gatewayclass/balsa", "--for=condition=Accepted", "--timeout=5s"])
    })?;
    Ok(ingress)
}
