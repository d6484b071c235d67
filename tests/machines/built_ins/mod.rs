//! The Metrics API, the manifests folder and the support bundle share one cluster of two control planes.

mod manifests;
mod metrics_api;
mod support_bundle;

use anyhow::{Result, ensure};

use crate::harness::{self, Machine, says};

#[test]
fn metrics_manifests_and_the_support_bundle_need_no_setup() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "")?;
        let join_line = m1.join_line("--control-plane")?;
        let m2 = site.machine("m2")?;
        m2.start(&join_line)?;
        std::thread::scope(|scope| {
            let metrics = scope.spawn(|| metrics_api::check(&m1, &m2));
            manifests::check(&m1, &m2).and(metrics.join().expect("the check does not panic"))
        })?;

        support_bundle::plant(&m1)?;

        m2.stop()?;
        m2.sh("rm -r /var/lib/balsa/apply /var/lib/balsa/applied.json")?;
        m2.start("up --metrics-api=false --apply-manifests=false")?;
        refuses(&m2, "get --raw /apis/metrics.k8s.io/v1beta1/nodes", "NotFound")?;
        ensure!(!m2.data_dir().join("apply").exists(), "the manifests folder is in use");

        m2.power_off()?;
        support_bundle::check(&m1, &join_line)
    })
}

fn refuses(machine: &Machine, line: &str, wanted: &str) -> Result<()> {
    match machine.kubectl(line) {
        Ok(output) => anyhow::bail!("kubectl {line} succeeded: {output}"),
        Err(error) => says(&format!("{error:#}"), wanted),
    }
}
