//! Machines that join in the smaller roles, join at the same time, join again, and change their role.

use std::thread;

use anyhow::{Context, Result, ensure};
use balsa_lab::Network;

use crate::harness::{self, says, until};

/// These tests need no controllers and no containers.
const API_ONLY: &str = "--only store,apiserver,keeper";

#[test]
fn the_store_moves_from_the_first_machine_to_machines_of_its_own() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", API_ONLY)?;
        m1.kubectl("create configmap before")?;
        let s1 = site.join("s1", &m1, "--store-only")?;
        says(&s1.log(), "two are no majority")?;
        says(&s1.log(), "balsa token create --witness")?;

        let (s2, x1) = (site.machine("s2")?, site.machine("x1")?);
        let lines = [m1.join_line("--store-only")?, m1.join_line("--witness")?];
        s2.spawn(&lines[0])?;
        x1.start(&lines[1])?;
        s2.wait_for_log(" is up after ")?;
        for key in ["ca.key", "etcd/ca.key", "sa.key"] {
            ensure!(!s2.data_dir().join("pki").join(key).exists(), "a store machine has {key}");
        }

        m1.restart(&format!("up --external-store {API_ONLY}"))?;
        ensure!(m1.stores_set_aside()? == 1, "the former store is not kept");
        s1.power_off()?;
        until("one member and the witness take a write", || {
            m1.kubectl("label --overwrite configmap before a=b")
        })?;
        m1.restart(&format!("up --external-store {API_ONLY}"))?;
        m1.kubectl_says("get configmap -n kube-system -l balsa.io/machine=external-control-plane", "m1")
    })
}

#[test]
fn one_token_admits_one_machine_which_can_join_again_and_move() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", API_ONLY)?;
        let rivals = [site.machine("a")?, site.machine("b")?];
        let line = format!("{} --no-start", m1.join_line("--store-only")?);
        let outcomes = thread::scope(|scope| {
            let joins = rivals.each_ref().map(|machine| scope.spawn(|| machine.balsa(&line)));
            joins.map(|join| join.join().expect("the thread does not panic"))
        });
        let (winner, loser, refusal) = match outcomes {
            [Ok(_), Err(refusal)] => (&rivals[0], &rivals[1], refusal),
            [Err(refusal), Ok(_)] => (&rivals[1], &rivals[0], refusal),
            outcomes => anyhow::bail!("not exactly one joined: {outcomes:?}"),
        };
        says(&format!("{refusal:#}"), "already used")?;
        ensure!(!loser.data_dir().join("pki").exists(), "the refused machine kept its keys");
        says(&m1.balsa("token list")?, &format!("used by {}", winner.name()))?;

        // A join that ended before its last step left the secret in joining.json.
        let state_file = winner.data_dir().join("machine.json");
        let mut state: serde_json::Value = serde_json::from_slice(&std::fs::read(&state_file)?)?;
        state["name"] = winner.name().into();
        std::fs::write(winner.data_dir().join("joining.json"), state.to_string())?;
        std::fs::remove_file(&state_file)?;
        says(&winner.balsa_fails("up")?, "run the balsa join line again")?;
        winner.balsa(&line)?;
        winner.start("up")?;

        // The witness keeps the majority while the machine is stopped.
        loser.start(&m1.join_line("--witness")?)?;
        let line = m1.join_line("--store-only")?;
        winner.stop()?;
        std::fs::remove_dir_all(winner.data_dir().join("pki"))?;
        winner.start(&line)?;
        ensure!(winner.stores_set_aside()? == 0, "new certificates cost the machine its store");

        for (machine, number, flags) in [(winner, 101, ""), (&m1, 102, API_ONLY)] {
            let address = Network::address(number);
            machine.stop()?;
            machine.set_address(address)?;
            machine.start(&format!("up {flags}"))?;
            let record = format!("get configmap -n kube-system balsa-machine-{} -o yaml", machine.name());
            m1.kubectl_says(&record, &address.to_string())?;
        }
        Ok(())
    })
}

#[test]
fn only_a_token_for_kubelets_has_the_rights_of_their_bootstrap() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "--only store,apiserver,controllers")?;
        let kubelet = bearer(&m1.balsa("token create --stock-kubelet")?)?;
        let worker = bearer(&m1.join_line("")?)?;
        let with = |token: &str, line: &str| {
            let server = "--server=https://127.0.0.1:6443 --certificate-authority=/var/lib/balsa/pki/ca.crt";
            m1.kubectl(&format!("--kubeconfig=/dev/null {server} --token={token} {line}"))
        };
        until("cluster-info is signed", || {
            let info = with(&worker, "get --raw /api/v1/namespaces/kube-public/configmaps/cluster-info")?;
            says(&info, &format!("jws-kubeconfig-{}", &worker[..6]))
        })?;
        for right in ["create csr", "create csr --subresource=nodeclient"] {
            with(&kubelet, &format!("auth can-i {right}"))?;
            ensure!(with(&worker, &format!("auth can-i {right}")).is_err(), "a worker's token may {right}");
        }
        let request = balsa_apiserver::pki::signing_request(&site.scratch().join("kubelet.key"))?;
        let signer = "kubernetes.io/kube-apiserver-client-kubelet";
        let named_as_by_a_kubelet = serde_json::json!({
            "apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest",
            "metadata": { "name": "node-csr-mY8A_yLX" },
            "spec": { "request": k8s_openapi::ByteString(request.into()), "signerName": signer, "usages": ["client auth"] },
        });
        m1.apply(&named_as_by_a_kubelet.to_string())?;

        let (w1, line) = (site.machine("w1")?, m1.join_line("")?);
        says(&w1.balsa_fails(&format!("{line} --control-plane"))?, "the token is for the role worker")?;
        m1.balsa(&format!("token delete {}", bearer(&line)?))?;
        says(&w1.balsa_fails(&line)?, "the token was deleted")
    })
}

/// Returns the stock bootstrap token in a printed line.
fn bearer(line: &str) -> Result<String> {
    Ok(line.split_once("--token ").context("no token")?.1[.."abcdef.0123456789abcdef".len()].to_owned())
}
