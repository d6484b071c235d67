//! `balsa upgrade --all` and back, under writes. The new program is a copy of this one with another digest.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::harness::{self, Machine, Site, says, stdout_of, until};

#[test]
fn all_machines_go_there_and_back_under_writes() -> Result<()> {
    harness::run(|site| {
        let (old, new) = (&build(site, "old")?, &build(site, "newer")?);
        let all @ [m1, m2, x1, w1] =
            &[site.machine("m1")?, site.machine("m2")?, site.machine("x1")?, site.machine("w1")?];
        all.iter().for_each(|machine| machine.set_program(old));
        m1.start("up")?;
        for (machine, flags) in [(m2, "--control-plane"), (x1, "--witness"), (w1, "")] {
            machine.start(&m1.join_line(flags)?)?;
        }
        m1.run_hello()?;
        let containers = || [m1, m2, w1].into_iter().map(Machine::containers).collect::<Result<Vec<_>>>();
        let before = containers()?;
        an_unsigned_order_is_refused(m1, w1)?;

        m1.set_program(new);
        x1.stop()?;
        until("the upgrade doubts", || says(&m1.balsa_fails("status")?, "x1: its store member"))?;
        says(&m1.balsa_fails("upgrade --all --timeout=1s")?, "the upgrade stops here")?;
        only_a_repetition_takes_the_lock_over([m1, m2, x1])?;

        under_writes(&[m1, m2], || {
            says(&m1.killed_at_every_step("upgrade --all")?, "waiting for w1")?;
            all.iter().try_for_each(|machine| runs(machine, new))?;
            says(&until("all is well", || m1.balsa("status"))?, "is not finished")?;
            ensure!([m1, m2, x1].into_iter().all(holds_level), "the level is not held");
            w1.kill()?;
            w1.start("up")?;
            runs(w1, new)?;
            says(&m2.killed_at_every_step("upgrade --all --back")?, "gone back already")?;
            all.iter().try_for_each(|machine| runs(machine, old))
        })?;

        one_machine_goes_back_while_stopped(x1, [old, new])?;
        w1.set_program(new);
        w1.killed_at_every_step("upgrade")?;
        runs(w1, new)?;
        m1.killed_at_every_step("upgrade --all --finish")?;
        ensure!(!all.iter().any(holds_level), "the level is still held");
        ensure!(containers()? == before, "containers changed");
        Ok(())
    })
}

/// The command holds the lock while it waits for `stopped`, which runs again afterwards.
fn only_a_repetition_takes_the_lock_over([m1, m2, stopped]: [&Machine; 3]) -> Result<()> {
    let (line, refusal) = ("config unset apiserver.event-ttl", "on m1) is changing the cluster");
    let holder = m1.start_beside(harness::program()?, line)?;
    m1.kubectl_says("-n kube-system get configmap balsa-machine-m1 -o jsonpath={.data.record}", "\"task\"")?;
    says(&m1.balsa_fails(line)?, refusal)?;
    holder.kill()?;
    for (machine, line) in [(m2, line), (m2, "upgrade"), (m1, "upgrade --all")] {
        says(&machine.balsa_fails(line)?, refusal)?;
    }
    stopped.start("up")?;
    m1.balsa(line).map(drop)
}

fn one_machine_goes_back_while_stopped(machine: &Machine, [old, new]: [&Path; 2]) -> Result<()> {
    machine.set_program(new);
    says(&machine.balsa("upgrade")?, "has caught up")?;
    runs(machine, new)?;
    machine.power_off()?;
    machine.power_on()?;
    says(&machine.balsa("upgrade --back")?, "start it")?;
    machine.start("up")?;
    runs(machine, old)
}

fn an_unsigned_order_is_refused(admin: &Machine, worker: &Machine) -> Result<()> {
    let object = format!("-n kube-system configmap balsa-machine-{}", worker.name());
    let mut record: Value =
        serde_json::from_str(&admin.kubectl(&format!("get {object} -o jsonpath={{.data.record}}"))?)?;
    let run = &record["report"]["upgrade"]["run"];
    let terms = json!({ "machine": worker.name(), "run": run, "not_after": "2999-01-01T00:00:00Z", "action": "finish" });
    record["orders"]["upgrade"] = json!({ "terms": terms.to_string(), "signature": "AAAA" });
    let patch = json!({ "data": { "record": record.to_string() } }).to_string().replace(' ', "\\u0020");
    admin.kubectl(&format!("patch {object} -p {patch}"))?;
    worker.wait_for_log("not signed")
}

/// Creates ConfigMaps while `work` runs, and checks that each acknowledged one exists afterwards.
pub fn under_writes(planes: &[&Machine], work: impl FnOnce() -> Result<()>) -> Result<()> {
    let (mut count, mut written) = (0, Vec::new());
    let write = || {
        count += 1;
        planes[count % planes.len()]
            .kubectl(&format!("create configmap load-{count} --request-timeout=10s"))?;
        written.push(format!("configmap/load-{count}\n"));
        Ok(())
    };
    let gap = harness::longest_gap(write, work)?;
    eprintln!("{} writes, with a longest gap of {gap:.1?}", written.len());
    for plane in planes {
        let found = until("the list", || plane.kubectl("get configmaps -o name"))?;
        let lost: Vec<_> = written.iter().filter(|name| !found.contains(*name)).collect();
        ensure!(lost.is_empty(), "lost: {lost:?}");
    }
    Ok(())
}

/// Copies the program without its symbols, because each machine keeps it. The appended name changes its length.
pub fn build(site: &Site, name: &str) -> Result<PathBuf> {
    let path = site.scratch().join(format!("{name}-balsa"));
    stdout_of(Command::new("strip").arg(harness::program()?).arg("-o").arg(&path))
        .context("package binutils")?;
    std::fs::File::options().append(true).open(&path)?.write_all(name.as_bytes())?;
    Ok(path)
}

/// Tells programs apart by their length.
pub fn runs(machine: &Machine, program: &Path) -> Result<()> {
    let length = machine.sh("stat -Lc %s /proc/$(cat /var/lib/balsa/balsa.pid)/exe")?;
    ensure!(
        length.trim() == program.metadata()?.len().to_string(),
        "{} does not run {program:?}",
        machine.name()
    );
    Ok(())
}

pub fn holds_level(machine: &Machine) -> bool {
    balsa_store::membership::level_hold::is_held(&machine.data_dir().join("store"))
}
