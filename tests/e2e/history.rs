//! `balsa logs` and the console on a real node. The scripts of `history/` share the prelude of the sandbox's history tests.

use anyhow::Result;
use balsa_lab::{Cluster, binary, process};

const PRELUDE: &str = concat!(
    include_str!("../assertions.sh"),
    include_str!("../sandbox/history/prelude.sh"),
    include_str!("history/workload.sh")
);

pub fn logs_outlive_their_pods(cluster: &mut Cluster) -> Result<()> {
    run(cluster, include_str!("history/logs.sh"))
}

pub fn console_works_in_a_browser(cluster: &mut Cluster) -> Result<()> {
    run(cluster, concat!(include_str!("history/browser.sh"), include_str!("history/console.sh")))
}

pub fn run(cluster: &Cluster, script: &str) -> Result<()> {
    let home = tempfile::tempdir()?;
    std::fs::write(home.path().join("script"), [PRELUDE, script].concat())?;
    let path = format!("{}:{}", binary("balsa")?.with_file_name("").display(), std::env::var("PATH")?);
    let mut shell = cluster.host().command("bash");
    shell.arg("script").current_dir(&home).env("HOME", home.path()).env("TMPDIR", home.path());
    let outcome = process::output(shell.env("PATH", path).env("KUBECONFIG", cluster.kubeconfig()));
    outcome.and(cluster.kubectl_ok(&["delete", "clusterrolebinding", "people"])).map(drop)
}
