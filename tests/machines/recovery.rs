//! Rehearsals and spare machines beside a running cluster, and recovery from a surviving member.

use std::fs;

use anyhow::{Context, Result};

use crate::backup::{COMPLETE, age_key, back_up, printed_line, run_pods, write};
use crate::harness::{self, says, until};
use crate::upgrade::{build, runs};

const ENCRYPTION: &str = "apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers: [{aescbc: {keys: [{name: a, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}]
";
const WIDGETS: &str = "apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {plural: widgets, kind: Widget}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
apiVersion: example.com/v1
kind: Widget
metadata: {name: a}
";

#[test]
fn rehearsals_and_spares_leave_the_original_alone() -> Result<()> {
    harness::run(|site| {
        let (m1, spare) = (site.machine("m1")?, site.machine("spare")?);
        let ((key, public), scratch, endpoint) = (age_key(&m1)?, site.scratch().display(), m1.address());
        fs::write(site.scratch().join("encryption"), ENCRYPTION)?;
        let config = format!(
            "control-plane-endpoint: {endpoint}\nload-balancer-range: 198.51.100.0/28\nbackup-dir: {scratch}/backups\n\
             backup-recipient: {public}\napiserver-arg: {{encryption-provider-config: {scratch}/encryption}}\n"
        );
        fs::write(m1.etc_dir().join("config.yaml"), &config)?;
        m1.start("up")?;
        m1.kubectl("create secret generic a")?;
        m1.apply(WIDGETS)?;
        let restore = format!("restore {} --identity {key}", back_up(&m1, "")?);
        let original = || -> Result<_> {
            Ok([
                m1.kubectl("get secrets,widgets,nodes -A -o name")?,
                m1.balsa("backup list")?,
                m1.fingerprint()?,
            ])
        };
        let before = original()?;

        says(&m1.killed_at_every_step(&format!("{restore} --rehearse"))?, "1 widgets.example.com")?;
        says(&spare.balsa_fails(&format!("{restore} --rehearse"))?, "encryption")?;
        assert_eq!(spare.sh("ls /var/lib/balsa")?.trim(), "node");

        fs::write(spare.etc_dir().join("config.yaml"), &config)?;
        spare.killed_at_every_step(&format!("{restore} --no-start --backup-every=1s --backup-keep=1"))?;
        spare.start("up")?;
        says(&spare.join_line("")?, &format!("join {}:", spare.address()))?;
        spare.kubectl("delete widget a")?;
        let cluster_info = "-n kube-public get configmap cluster-info -o yaml";
        spare.kubectl_says(cluster_info, &format!("{}:", spare.address()))?;
        spare.kubectl_says("get node spare --show-labels", "balsa-spare")?;
        until("the schedule runs", || spare.sh("ls /var/lib/balsa/backups/*.age"))?;
        says(&back_up(&spare, "")?, "/var/lib/balsa/backups/")?;
        let status = until("the spare is well", || spare.balsa("status"))?;
        says(&status, "--take-over").and(says(&status, "does not lead to this restored cluster"))?;
        // The original would accept the spare's certificates and signed orders.
        let new = build(site, "newer")?;
        spare.set_program(&new);
        spare.balsa("upgrade --all")?;
        runs(&spare, &new)?;
        for line in [
            "upgrade --back",
            "upgrade --all --finish",
            "certs renew",
            "certs replace-ca start",
            "certs replace-ca finish --ignore-other-nodes",
        ] {
            spare.balsa(line)?;
        }
        assert_eq!(original()?, before);

        m1.power_off()?;
        spare.restart("up --take-over --backup-every=0")?;
        spare.sh(&format!("ip address add {endpoint}/32 dev eth0"))?;
        for line in ["config view", cluster_info] {
            spare.kubectl_says(line, &format!("{endpoint}:"))?;
        }
        spare
            .kubectl_says("get nodes -l !node.kubernetes.io/exclude-from-external-load-balancers", "spare")?;
        says(&back_up(&spare, "")?, &format!("{scratch}/backups/"))
    })
}

#[test]
fn a_survivor_goes_on_with_all_of_its_writes() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "")?;
        let m2 = site.join("m2", &m1, "--control-plane")?;
        let x1 = site.join("x1", &m1, "--witness")?;
        let file = back_up(&m1, &format!("--backup-dir={}", site.scratch().display()))?;
        run_pods(&m1, "before", &[&m2])?;
        let before = m2.containers()?;
        says(&m2.balsa_fails("recover")?, "stop it first")?;
        m2.stop()?;
        says(&m2.balsa_fails("recover")?, "needs no recovery")?;
        m2.start("up")?;
        x1.kill()?;
        let revision = write(&m1, "last")?;
        m1.kill()?;
        says(&m2.balsa_fails("status")?, "balsa recover")?;
        m2.kill()?;

        // Another cluster now answers at the lost member's address.
        let other = format!("--data-dir={}/other", site.scratch().display());
        m1.start(&format!("up {other} --only=store,apiserver"))?;
        m2.killed_at_every_step("recover --no-start")?;
        m2.start("up")?;
        m2.kubectl("get configmap last")?;
        assert!(write(&m2, "new")? > revision);
        let maps = m1.kubectl(&format!(
            "--kubeconfig={}/other/kubeconfig get configmaps -A",
            site.scratch().display()
        ))?;
        assert!(!maps.contains("balsa-machine-m2"), "{maps}");
        m1.stop()?;
        says(&m1.balsa_fails("recover")?, "join again")?;
        x1.start(&m2.join_line("--witness")?)?;
        write(&m2, "witnessed")?;
        assert!(!before.is_empty() && before.is_subset(&m2.containers()?));

        m2.kill().and(x1.kill())?;
        says(&x1.balsa_fails("recover")?, "--keys-from")?;
        x1.start(&format!("recover --keys-from {file}"))?;
        x1.wait_for_log(COMPLETE)?;
        x1.kubectl("get configmap witnessed")?;
        printed_line(&x1, "m2").map(drop).context("the lost machine can return")
    })
}

#[test]
fn a_survivor_that_is_behind_names_the_better_one() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "--only=store,apiserver,keeper")?;
        let join = |name| site.join(name, &m1, "--store-only");
        let (s1, s2, s3) = (join("s1")?, join("s2")?, join("s3")?);
        s1.stop()?;
        m1.write("newer")?;
        s2.kill().and(s3.kill())?;
        says(&s1.balsa_fails("recover")?, &format!("{}:2379 has revision", m1.address()))
    })
}
