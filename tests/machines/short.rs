//! The short forms of the tests that `tests/plan.toml` marks as long: each subcommand runs once, on as few machines as it needs.

use std::fs;

use anyhow::{Result, ensure};
use balsa_lab::Network;

use crate::backup::{age_key, back_up};
use crate::harness::{self, API_ONLY, says, until};
use crate::upgrade::{build, runs};

const ONE_KILL: &str = "
apiVersion: chaos.balsa.local/v1
kind: Experiment
metadata: {name: one-kill}
spec:
  faults: [{at: 1s, kill: {pods: {app: hello}, count: 1}}]
  expect: [{recovers: {workload: deployment/hello, within: 120s}}]
";

#[test]
fn a_backup_is_restored() -> Result<()> {
    harness::run(|site| {
        let m1 = site.machine("m1")?;
        m1.start(API_ONLY)?;
        m1.write("before")?;
        let (key, public) = age_key(&m1)?;
        let file = back_up(&m1, &format!("--backup-recipient={public}"))?;
        m1.write("after")?;
        m1.stop()?;
        m1.killed_at_every_step(&format!("restore --no-start {file} --identity {key}"))?;
        m1.start(API_ONLY)?;
        let maps = until("the list", || m1.kubectl("get configmaps -o name"))?;
        ensure!(maps.contains("before") && !maps.contains("after"), "{maps}");
        says(&back_up(&m1, "")?, ".age")
    })
}

#[test]
fn a_member_is_replaced_and_a_survivor_recovers() -> Result<()> {
    harness::run(|site| {
        let m1 = site.machine("m1")?;
        m1.configure("apiserver-arg: [anonymous-auth=false]")?;
        m1.start(API_ONLY)?;
        let lost = site.join("s1", &m1, "--store-only")?;
        let witness = site.join("x1", &m1, "--witness")?;
        lost.power_off()?;
        until("s1 is removed", || m1.balsa("node remove s1"))?;
        let successor = site.join("s2", &m1, "--store-only")?;
        witness.power_off()?;
        m1.write("with-the-successor")?;
        let history =
            |line: &str| m1.balsa(&format!("history {line} --kubeconfig=/var/lib/balsa/kubeconfig"));
        until("the policy is set", || history("policy --max-age 30d --yes"))?;
        m1.kubectl("create configmap past --from-literal=colour=red")?;
        m1.kubectl(r#"patch configmap past -p {"data":{"colour":"blue"}}"#)?;

        successor.kill()?;
        m1.kill()?;
        m1.configure("external-store: true")?;
        m1.balsa("recover --no-start")?;
        m1.start(API_ONLY)?;
        m1.write("alone")?;
        says(&history("cm/past")?, r#""red" → "blue""#)?;
        says(&history("policy")?, "720h")?;
        m1.kubectl("get configmap with-the-successor").map(drop)
    })
}

#[test]
fn certificates_settings_and_keys_change() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "")?;
        m1.kubectl("create secret generic early --from-literal=word=swordfish")?;
        let read = |name: &str| fs::read(m1.data_dir().join("pki").join(name));

        let certificate = read("apiserver.crt")?;
        m1.balsa("certs renew")?;
        ensure!(read("apiserver.crt")? != certificate, "the certificate has stayed");
        let ca = read("ca.key")?;
        m1.balsa("certs replace-ca start")?;
        m1.balsa("certs replace-ca finish")?;
        ensure!(read("ca.key")? != ca, "the CA has stayed");

        m1.balsa("config set apiserver.service-node-port-range=20000-20100 tls-san=api.example")?;
        m1.kubectl("--tls-server-name=api.example get --raw=/readyz")?;
        m1.kubectl("create service nodeport low --tcp=80 --node-port=20001 --dry-run=server")?;
        let without_key = back_up(&m1, "")?;
        says(&m1.balsa("secrets-encrypt enable")?, "Secrets are encrypted")?;
        let with_key = back_up(&m1, "")?;

        m1.stop()?;
        fs::remove_file(m1.data_dir().join("pki/cluster-config.json"))?;
        let salvaged = "restore /var/lib/balsa/balsa-recovered.db";
        for line in [&format!("recover --keys-from {without_key}"), salvaged] {
            says(
                &m1.balsa_fails(&format!("{line} --no-start"))?,
                "would lack the encryption key secretbox:",
            )?;
        }
        ensure!(m1.stores_set_aside()? == 0, "a refused command has moved the store");
        let rehearsal = m1.balsa(&format!("{salvaged} --rehearse --drop-unreadable"))?;
        says(&rehearsal, "leaving out /registry/secrets/default/early")?;
        m1.balsa(&format!("recover --no-start --keys-from {with_key}"))?;
        m1.start(API_ONLY)?;
        says(&m1.kubectl("get secret early -o go-template={{.data.word|base64decode}}")?, "swordfish")
    })
}

#[test]
fn one_machine_is_upgraded_and_goes_back() -> Result<()> {
    harness::run(|site| {
        let old = build(site, "old")?;
        let new = build(site, "newer")?;
        let m1 = site.machine("m1")?;
        m1.set_program(&old);
        m1.start("up")?;
        m1.set_program(&new);
        m1.balsa("upgrade")?;
        runs(&m1, &new)?;
        m1.write("by-the-newer")?;
        m1.balsa("upgrade --back")?;
        runs(&m1, &old)?;
        m1.kubectl("get configmap by-the-newer").map(drop)
    })
}

#[test]
fn the_floating_address_comes_and_goes_with_its_machine() -> Result<()> {
    harness::run(|site| {
        let address = Network::address(99);
        let m1 = site.machine("m1")?;
        m1.start(&format!("{API_ONLY} --control-plane-vip {address}"))?;
        m1.kubectl_says(&format!("--server=https://{address}:6443 get --raw=/readyz"), "ok")?;
        m1.balsa("down")?;
        ensure!(!m1.addresses()?.contains(&address.to_string()), "balsa down left the address");
        Ok(())
    })
}

#[test]
fn an_experiment_kills_a_pod_and_gives_a_verdict() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "--enable-chaos")?;
        m1.kubectl("label namespace default chaos.balsa.local/allow=true")?;
        m1.run_hello()?;
        let before = m1.containers()?;
        let folder = site.scratch().display();
        fs::write(site.scratch().join("experiment.yaml"), ONE_KILL)?;
        let run = format!(
            "chaos run {folder}/experiment.yaml --out {folder} --kubeconfig=/var/lib/balsa/kubeconfig"
        );
        says(&m1.balsa(&run)?, "OK")?;
        let killed = before.difference(&m1.containers()?).count();
        ensure!(killed == 1, "{killed} containers are gone");
        Ok(())
    })
}
