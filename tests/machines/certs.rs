//! Certificates renew themselves, a machine comes back after their end, and the CAs are replaced under running pods.

use std::cell::Cell;
use std::fs::{self, File};

use anyhow::{Context, Result, ensure};
use balsa_apiserver::pki::{CertInfo, write_private};
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::harness::{self, Machine, Site, says, until};

const POD_CA: &str = "exec deploy/hello -- cat /var/run/secrets/kubernetes.io/serviceaccount/ca.crt";
const POD_TOKEN: &str = "exec deploy/hello -- cat /var/run/secrets/kubernetes.io/serviceaccount/token";
const SECRET_TOKEN: &str = "get secret robot -o go-template={{.data.token|base64decode}}";
const TOKEN_SECRET: &str = "{ apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token,
  metadata: { name: robot, annotations: { kubernetes.io/service-account.name: default } } }";

#[test]
fn certificates_renew_and_the_cas_are_replaced() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "--certificate-lifetime 60s")?;
        let witness = site.machine("x1")?;
        witness.balsa(&format!("{} --no-start", m1.join_line("--witness")?))?;
        let w1 = site.join("w1", &m1, "")?;
        outlive_the_first_certificates(&m1, &w1)?;
        let containers = w1.containers()?;

        // Restarts on a loaded machine can take longer than a third of a short life.
        w1.stop()?;
        m1.restart("up --certificate-lifetime 24h")?;
        m1.balsa("certs renew m1")?;
        says(&m1.balsa_fails("certs replace-ca start --timeout 5s")?, "does not answer")?;
        ensure!(
            count_cas(&fs::read_to_string(m1.data_dir().join("pki/ca.crt"))?) == 1,
            "a refusal changed the CAs"
        );
        w1.start(&m1.join_line("")?)?;
        bring_back(site, &witness, &m1)?;
        let m2 = site.join("m2", &m1, "--control-plane")?;
        says(&m2.killed_at_every_step("certs renew")?, "w1: 3 certificates renewed")?;
        let keys = w1.kubectl("--kubeconfig /var/lib/balsa/pki/machine.kubeconfig create --raw /balsa/v1/authorities -f /dev/null");
        says(&keys.err().context("a worker got the keys of the CAs")?.to_string(), "only a control plane")?;

        correct_the_clock(&m1, &w1)?;

        let machines = [&m1, &m2, &w1, &witness];
        let old_keys = private_keys(&machines)?;
        replace_the_cas(site, &m1, &m2)?;
        ensure!(
            !private_keys(&machines)?.iter().any(|key| old_keys.contains(key)),
            "a private key has stayed"
        );
        ensure!(w1.containers()? == containers, "the containers of w1 changed");
        m1.power_off()?;
        until("a worker that follows the other control plane", || m2.balsa("certs renew w1"))?;
        until("endpoints without m1", || {
            let listed = m2.kubectl("get endpoints kubernetes -o jsonpath={.subsets[*].addresses[*].ip}")?;
            ensure!(listed.trim() == m2.address().to_string(), "they are {listed}");
            Ok(())
        })
    })
}

fn outlive_the_first_certificates(m1: &Machine, w1: &Machine) -> Result<()> {
    let end: Timestamp =
        column(w1, "certificates", "not_after")?.iter().max().context("no certificate")?.parse()?;
    until("the end of the first certificates", || (Timestamp::now() > end).then_some(()).context("not yet"))?;
    // This takes the administrator, store, controllers, scheduler, and both directions between apiserver and node.
    m1.kubectl("cordon m1")?;
    m1.run_hello()?;
    until("exec", || m1.kubectl(POD_CA))?;
    for log in [m1.log(), w1.log()] {
        ensure!(log.matches(" is up after ").count() == 1, "a renewal restarted a machine");
    }
    Ok(())
}

fn bring_back(site: &Site, witness: &Machine, m1: &Machine) -> Result<()> {
    says(&witness.balsa("certs")?, "ENDED")?;
    says(&witness.balsa_fails("up")?, "the certificates of this machine ended at")?;
    let pipe = |machine: &Machine, line: &str, input: &str| {
        let path = site.scratch().join("input");
        fs::write(&path, input)?;
        let output =
            machine.command(harness::program()?)?.args(line.split(' ')).stdin(File::open(path)?).output()?;
        anyhow::Ok(String::from_utf8([output.stdout, output.stderr].concat())?)
    };
    let request = witness.balsa("certs request")?;
    says(&pipe(m1, "certs sign x2", &request)?, "the request is from \"x1\"")?;
    says(&pipe(m1, "certs sign x1", &request.replace("\"witness\"", "\"control-plane\""))?, "has the role")?;
    let signed = pipe(m1, "certs sign x1", &request)?;
    says(&pipe(m1, "certs install", &signed)?, "for another machine")?;
    let script = site.scratch().join("certs-install");
    fs::write(
        &script,
        format!("exec {} certs install <<'END'\n{signed}\nEND", harness::program()?.display()),
    )?;
    witness.set_program("sh");
    says(&witness.killed_at_every_step(&script.display().to_string())?, "valid until")?;
    witness.set_program(harness::program()?);
    witness.start("up")
}

/// Gives both machines the certificate that a clock in the year 2100 would have left.
fn correct_the_clock(m1: &Machine, w1: &Machine) -> Result<()> {
    let read = |machine: &Machine, name: &str| fs::read_to_string(machine.data_dir().join("pki").join(name));
    let info =
        |machine: &Machine, name: &str| CertInfo::read(&read(machine, name)?).context("no certificate");
    ensure!(
        info(m1, "ca.crt")?.not_before == Timestamp::UNIX_EPOCH,
        "the start of the CA depends on the clock"
    );
    let ca = rcgen::Issuer::from_ca_cert_pem(
        &read(m1, "ca.crt")?,
        rcgen::KeyPair::from_pem(&read(m1, "ca.key")?)?,
    )?;
    let mut params = rcgen::CertificateParams::default();
    params.not_before = rcgen::date_time_ymd(2100, 1, 1);
    w1.stop()?;
    for (machine, stem) in [(m1, "kube-scheduler"), (w1, "machine")] {
        let key = rcgen::KeyPair::from_pem(&read(machine, &format!("{stem}.key"))?)?;
        fs::write(machine.data_dir().join(format!("pki/{stem}.crt")), params.signed_by(&key, &ca)?.pem())?;
    }
    says(&w1.balsa("certs")?, "NOT YET VALID")?;
    w1.start("up")?;
    // The roll call of this command, which changes nothing, makes m1 look at the dates before its next minute.
    m1.balsa("config unset apiserver.event-ttl")?;
    until("valid certificates", || {
        let start = info(m1, "kube-scheduler.crt")?.not_before.max(info(w1, "machine.crt")?.not_before);
        (start < Timestamp::now()).then_some(()).context("not yet")
    })
}

fn private_keys(machines: &[&Machine]) -> Result<Vec<String>> {
    let script = "find /var/lib/balsa/pki -name '*.key' ! -path '*/replaced/*' -exec sha256sum {} +";
    let sums = machines.iter().map(|machine| machine.sh(script)).collect::<Result<Vec<_>>>()?;
    Ok(sums.iter().flat_map(|text| text.lines()).map(str::to_owned).collect())
}

fn use_token(machine: &Machine, token: &str) -> Result<String> {
    let server = "--server=https://127.0.0.1:6443 --certificate-authority=/var/lib/balsa/pki/ca.crt";
    machine.kubectl(&format!("--kubeconfig=/dev/null {server} --token={token} get --raw /api"))
}

fn replace_the_cas(site: &Site, m1: &Machine, m2: &Machine) -> Result<()> {
    let old = column(m1, "authorities", "id")?;
    let old_kubeconfig = site.scratch().join("kubeconfig");
    says(&m1.balsa_fails("certs replace-ca finish")?, "no replacement was started")?;
    // A start that was interrupted after its first write leaves CAs that no machine trusts.
    let next = m1.data_dir().join("pki/next-cas.json");
    let stranger = fs::read_to_string(m1.data_dir().join("pki/admin.crt"))?;
    write_private(&next, &json!({ "ca": { "cert_pem": stranger, "key_pem": "" } }).to_string())?;
    says(&m1.balsa_fails("certs replace-ca finish")?, "m1 does not trust the new CAs yet")?;
    fs::remove_file(next)?;
    m1.apply(&format!("---\n{TOKEN_SECRET}"))?;
    let tokens = || anyhow::Ok([m1.kubectl(POD_TOKEN)?, m1.kubectl(SECRET_TOKEN)?]);
    let old_tokens = until("tokens", tokens)?;
    print!("{}", m1.killed_at_every_step("certs replace-ca start")?);
    until("a pod with a new token", || {
        (m1.kubectl(POD_TOKEN)? != old_tokens[0]).then_some(()).context("not yet")
    })?;
    old_tokens.iter().try_for_each(|token| use_token(m2, token).map(drop))?;
    ensure!(count_cas(&until("exec", || m1.kubectl(POD_CA))?) == 2, "a pod does not trust both CAs");
    ensure!(
        column(m1, "certificates", "signer")?.iter().all(|id| old.contains(id)),
        "a new CA signs too early"
    );
    fs::copy(m1.data_dir().join("kubeconfig"), &old_kubeconfig)?;
    let as_before = format!("--kubeconfig {} get --raw /api", old_kubeconfig.display());
    m1.kubectl(&as_before)?;

    finish_with_a_late_repetition(m1)?;
    let new_tokens = until("tokens", tokens)?;
    for (machine, (old, new)) in [m1, m2].into_iter().zip(old_tokens.iter().zip(&new_tokens)) {
        use_token(machine, new)?;
        ensure!(use_token(machine, old).is_err(), "a token of the old key still works");
    }
    let used = [column(m2, "authorities", "id")?, column(m2, "certificates", "signer")?].concat();
    ensure!(!used.iter().any(|id| old.contains(id)), "an old CA is still in use");
    ensure!(m1.kubectl(&as_before).is_err(), "a certificate of the old CA still works");
    let new = fs::read_to_string(m2.data_dir().join("pki/ca.crt"))?;
    until("a pod with the new CA alone", || {
        (m2.kubectl(POD_CA)?.trim() == new.trim()).then_some(()).context("not yet")
    })
}

/// One repetition comes when the pod has lost the old CA, and its worker still has it.
fn finish_with_a_late_repetition(m1: &Machine) -> Result<()> {
    let has_waited = Cell::new(false);
    m1.killed_at_every_step_then("certs replace-ca finish", |step| {
        if step == "ordered: m2 trusts only the new CAs" {
            until("a pod without the old CA", || {
                (count_cas(&m1.kubectl(POD_CA)?) == 1).then_some(()).context("not yet")
            })?;
            has_waited.set(true);
        }
        Ok(())
    })?;
    ensure!(has_waited.get(), "the command was not killed after its last order to m2");
    Ok(())
}

/// One field of every entry of `list` in `balsa certs -o json`.
fn column(machine: &Machine, list: &str, field: &str) -> Result<Vec<String>> {
    let machines: Vec<Value> = serde_json::from_str(&machine.balsa("certs -o json")?)?;
    let entries = machines.iter().filter_map(|machine| machine[list].as_array()).flatten();
    entries
        .map(|entry| {
            entry[field].as_str().map(str::to_owned).with_context(|| format!("no {field} in {entry}"))
        })
        .collect()
}

fn count_cas(bundle: &str) -> usize {
    bundle.matches("BEGIN CERTIFICATE").count()
}
