//! `balsa status`, `balsa node` and `balsa logs` on living and dead machines, with and without a majority.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use crate::harness::{self, Machine, says, until};

#[test]
fn a_worker_is_drained_and_removed() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "")?;
        let w1 = site.join("w1", &m1, "")?;
        m1.kubectl_says("get node m1", "control-plane")?;
        says(&m1.kubectl("get node w1")?, "<none>")?;
        says(&m1.balsa_fails("node remove m1")?, "last control plane")?;
        says(&m1.balsa_fails("node drain w9")?, "no node w9")?;
        says(&w1.balsa_fails("node list")?, "on a control plane")?;
        says(&until("the worker is well", || w1.balsa("status"))?, "1 of 1 apiservers ready")?;
        a_budget_holds_up_the_removal(&m1, &w1)?;
        ensure!(!m1.balsa("node list --timeout=1m")?.contains("w1"), "w1 is still listed");
        Ok(())
    })
}

#[test]
fn logs_come_from_all_nodes_and_a_dead_one_is_named() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "")?;
        let w1 = site.join("w1", &m1, "")?;
        let logs = "logs deploy/hello --kubeconfig=/var/lib/balsa/kubeconfig";
        m1.kubectl("cordon m1")?;
        m1.run_hello()?;
        m1.kubectl("uncordon m1")?;
        m1.balsa("node drain w1")?;
        until("the old and the new pods have a line each", || {
            let lines = m1.balsa(logs)?;
            ensure!(lines.matches("serving hello-").count() == 6, "{lines}");
            Ok(())
        })?;
        w1.stop()?;
        let partial = m1.balsa_fails(logs)?;
        ensure!(partial.matches("serving hello-").count() == 3, "{partial}");
        says(&partial, &w1.address().to_string())
    })
}

#[test]
fn members_are_removed_unless_the_majority_needs_them() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "")?;
        let (s1, s2) = (site.join("s1", &m1, "--store-only")?, site.join("s2", &m1, "--store-only")?);
        let status: Value = serde_json::from_str(&until("all is well", || m1.balsa("status -o json"))?)?;
        ensure!(
            status["store"]["members"][2]["health"] == "up" && status["machines"][2]["name"] == "s2",
            "{status}"
        );
        s2.power_off()?;
        until("status names s2", || says(&m1.balsa_fails("status")?, "balsa node remove s2"))?;
        until("s1 must stay", || says(&m1.balsa_fails("node remove s1")?, "would lose its majority"))?;
        s1.stop()?;
        until("status names both", || says(&m1.balsa_fails("status")?, "start s1, s2"))?;
        s1.start("up")?;
        says(&until("s2 is removed", || m1.balsa("node remove s2"))?, "two voters")?;
        m1.balsa("node remove s1")?;
        s1.wait_for_log("removed")?;
        says(&s1.killed_at_every_step("down --wipe")?, "emptied")?;
        let status = until("m1 is well alone", || m1.balsa("status"))?;
        ensure!(["s1", "s2"].iter().all(|name| !status.contains(name)), "{status}");
        Ok(())
    })
}

fn a_budget_holds_up_the_removal(m1: &Machine, w1: &Machine) -> Result<()> {
    m1.kubectl("cordon m1")?;
    m1.run_hello()?;
    m1.kubectl("uncordon m1")?;
    let budget = |available: u8| {
        let spec = json!({ "minAvailable": available, "selector": { "matchLabels": { "app": "hello" } } });
        m1.apply(&json!({ "apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": { "name": "hello" }, "spec": spec }).to_string())
    };
    budget(3)?;
    let containers = w1.containers()?;
    says(&m1.balsa_fails("node drain w1 --timeout=1s")?, "disruption budget")?;
    says(&m1.balsa_fails("node remove w1 --timeout=1s")?, "w1 is not removed")?;
    says(&m1.balsa("node list --timeout=1m")?, "Ready,cordoned")?;
    ensure!(w1.containers()? == containers, "a pod ended in spite of its budget");
    budget(1)?;
    says(&m1.balsa("node remove w1")?, "w1 is drained")?;
    w1.wait_for_log("was removed")?;
    let refused = w1.kubectl("--kubeconfig=/var/lib/balsa/pki/kubelet.kubeconfig get --raw /api/v1/services");
    says(&format!("{refused:?}"), "was removed")
}
