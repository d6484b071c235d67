//! From a released program to this one and back. `BALSA_OLDER` names the released program.
//!
//! Without it, a copy of this program stands in, which tests the steps but not the formats.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_lab::workloads::client::MemberEndpoint;
use balsa_lab::workloads::wire;
use balsa_lab::{Release, Setup, StoreCluster, Target};
use balsa_store::membership::{level, level_hold};
use balsa_store::overview::{self, Overview};
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use balsa_wire::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use tokio::sync::watch;

use crate::backup::{age_key, back_up};
use crate::harness::{self, PATIENCE, Site, says, until};
use crate::upgrade::{build, holds_level, runs, under_writes};

const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// Each mix of programs acknowledges at least this many writes.
const WRITES_PER_STEP: usize = 100;

/// In the versions of release 0.1.
const OPTIONAL_OBJECTS: &str = "
apiVersion: scheduling.k8s.io/v1alpha2
kind: PodGroup
metadata: {name: group}
spec: {schedulingPolicy: {gang: {minCount: 2}}}
---
apiVersion: resource.k8s.io/v1beta2
kind: DeviceTaintRule
metadata: {name: rule}
spec: {taint: {key: k, effect: None}}
";

pub fn older(site: &Site) -> Result<PathBuf> {
    std::env::var_os("BALSA_OLDER").map_or_else(|| build(site, "old"), |path| Ok(path.into()))
}

#[test]
fn one_machine_with_pods_goes_there_and_back() -> Result<()> {
    harness::run(|site| {
        let (old, new, installed) = (&older(site)?, &build(site, "newer")?, &site.scratch().join("balsa"));
        std::fs::copy(old, installed)?;
        let m1 = &site.machine("m1")?;
        m1.set_program(installed);
        m1.start("up")?;
        m1.run_hello()?;
        let mut replicas = 3;
        let mut step = |line: &str, program: &PathBuf| {
            let before = m1.containers()?;
            m1.set_program(new);
            says(&m1.killed_at_every_step(line)?, "m1 runs")?;
            runs(m1, program)?;
            // A further pod shows that controllers, scheduler and node work.
            replicas += 1;
            m1.kubectl(&format!("scale deployment/hello --replicas={replicas}"))?;
            until("hello has grown", || m1.kubectl("rollout status deployment/hello --timeout=10s"))?;
            ensure!(m1.containers()?.is_superset(&before), "balsa {line} ended containers");
            ensure!(holds_level(m1), "the level is not held");
            Ok(())
        };
        let reboot = |program: &PathBuf| {
            m1.power_off()?;
            m1.power_on()?;
            m1.set_program(installed);
            m1.start("up")?;
            runs(m1, program)
        };
        under_writes(&[m1], || step("upgrade", new).and_then(|()| step("upgrade --back", old)))?;
        reboot(old)?;
        m1.set_program(new);
        m1.balsa("upgrade")?;
        m1.killed_at_every_step("upgrade --finish")?;
        says(&m1.balsa_fails("upgrade --back")?, "no unfinished upgrade")?;
        reboot(new)?;
        until("the level rises", || {
            says(&m1.balsa("status -o json")?, &format!("\"level\": {}", level::LEVEL))
        })
    })
}

#[test]
fn control_planes_go_one_by_one_while_a_worker_stays_behind() -> Result<()> {
    harness::run(|site| {
        let (old, new) = (&older(site)?, &build(site, "newer")?);
        let all @ [m1, m2, x1, w1] =
            &[site.machine("m1")?, site.machine("m2")?, site.machine("x1")?, site.machine("w1")?];
        for machine in all {
            let installed = site.scratch().join(format!("balsa-of-{}", machine.name()));
            std::fs::copy(old, &installed)?;
            machine.set_program(&installed);
        }
        m1.start("up --feature-gates=GenericWorkload=true --runtime-config=api/alpha=true,api/beta=true")?;
        for (machine, flags) in [(m2, "--control-plane"), (x1, "--witness"), (w1, "")] {
            machine.start(&m1.join_line(flags)?)?;
        }
        m1.kubectl("cordon m1 m2")?;
        m1.run_hello()?;
        let manifest = site.scratch().join("optional.yaml");
        std::fs::write(&manifest, OPTIONAL_OBJECTS)?;
        m1.kubectl(&format!("create -f {}", manifest.display()))?;
        let before = w1.containers()?;
        under_writes(&[m1, m2], || {
            for (replicas, machine) in (4..).zip([m1, x1, m2]) {
                machine.set_program(new);
                machine.balsa("upgrade")?;
                runs(machine, new)?;
                // The other server reads what the newer one has written.
                m1.kubectl(&format!("label --overwrite -f {} step={replicas}", manifest.display()))?;
                m2.kubectl_says(
                    &format!("get --show-labels -f {}", manifest.display()),
                    &format!("step={replicas}"),
                )?;
                m1.kubectl(&format!("scale deployment/hello --replicas={replicas}"))?;
                until("hello has grown", || m1.kubectl("rollout status deployment/hello --timeout=10s"))?;
            }
            Ok(())
        })?;
        m2.kubectl("get --raw /apis/resource.k8s.io/v1/devicetaintrules/rule")?;
        m2.kubectl("exec deployment/hello -- true")?;
        ensure!(w1.containers()?.is_superset(&before), "the upgrade ended containers");
        Ok(())
    })
}

#[test]
fn no_setting_reaches_a_program_that_would_ignore_it() -> Result<()> {
    harness::run(|site| {
        let (old, new) = (&older(site)?, &build(site, "newer")?);
        let (m1, m2) = (&site.machine("m1")?, &site.machine("m2")?);
        m1.set_program(old);
        let holds_backup_settings = m1.balsa("config get backup-every --help").is_ok();
        m1.start(&format!("up --backup-recipient={}", age_key(m1)?.1))?;
        m2.set_program(new);
        m2.start(&m1.join_line("--control-plane")?)?;
        m2.balsa("config set tls-san=api.example")?;
        m1.kubectl("--tls-server-name=api.example get --raw=/readyz")?;
        let schedule = "config set backup-every=1d";
        if !holds_backup_settings {
            says(&m2.balsa_fails(schedule)?, "m1 runs an earlier release")?;
        }

        m1.set_program(new);
        m1.balsa("upgrade")?;
        m2.balsa(schedule)?;
        says(&back_up(m1, "")?, ".age")?;
        if !holds_backup_settings {
            for line in ["upgrade --back", "upgrade --all --back"] {
                says(&m1.balsa_fails(line)?, "balsa config unset backup-every")?;
            }
            m2.balsa("config unset backup-every")?;
        }
        m1.balsa("upgrade --all --back")?;
        runs(m1, old)?;
        m1.set_program(old);
        says(&back_up(m1, "")?, ".age")
    })
}

/// A bare `balsa store` is no machine, so these are the steps of docs/how-to/store.md.
#[test]
fn three_members_go_all_the_way_there_and_back() -> Result<()> {
    harness::run(|site| {
        let (older, folder) = (older(site)?, &site.scratch());
        let setup = Setup {
            members: 3,
            target: &Target::Balsa,
            older: Some(&older),
            release: Release::Older,
            data: folder,
            logs: folder,
            forgetful: None,
            tls: true,
        };
        let store = &mut StoreCluster::start(&setup)?;
        store.wait_serving(PATIENCE)?;
        let (sender, written) = watch::channel(Vec::new());
        for endpoint in store.endpoints() {
            store.gateway().handle().spawn(write(endpoint, sender.clone()));
        }
        await_writes(&written)?;
        let level_before = ask_overview(store)?.map_or(0, |overview| overview.cluster_level);
        roll(store, Release::Current, &written)?;
        let held = ask_overview(store)?.context("no overview")?;
        ensure!(held.cluster_level == level_before, "the level rose: {held:?}");
        roll(store, Release::Older, &written)?;
        roll(store, Release::Current, &written)?;
        store.members().iter().try_for_each(|member| level_hold::release(member.data_dir()))?;
        until("the level rises", || {
            ensure!(ask_overview(store)?.is_some_and(|overview| overview.cluster_level == level::LEVEL));
            Ok(())
        })
    })
}

/// Exchanges the program of each member in turn. Then each must have all acknowledged writes.
fn roll(store: &mut StoreCluster, release: Release, written: &watch::Receiver<Vec<String>>) -> Result<()> {
    for number in 0..store.members().len() {
        let member = store.member(number);
        level_hold::hold(member.data_dir())?;
        member.stop()?;
        await_writes(written)?;
        member.set_release(release);
        member.start()?;
        store.wait_serving(PATIENCE)?;
        await_writes(written)?;
        if number == 0 {
            change_leaders(store, written)?;
        }
    }
    let keys = written.borrow().clone();
    for endpoint in store.endpoints() {
        let found = until("the member lists", || {
            let endpoint = endpoint.clone();
            store.gateway().run(async move {
                let mut client = KvClient::new(endpoint.connect(CALL_TIMEOUT).await?);
                Ok(client.range(wire::list("load/", 0, false)).await?.into_inner().kvs)
            })
        })?;
        let is_lost =
            |key: &&String| found.binary_search_by(|entry| entry.value[..].cmp(key.as_bytes())).is_err();
        ensure!(
            keys.iter().find(is_lost).is_none(),
            "{} lost {:?}",
            endpoint.name,
            keys.iter().find(is_lost)
        );
    }
    eprintln!("all members run {release:?}, and have all {} writes", keys.len());
    Ok(())
}

/// The first member runs another program than the others. Leadership is transferred both ways, and both kinds must vote.
fn change_leaders(store: &mut StoreCluster, written: &watch::Receiver<Vec<String>>) -> Result<()> {
    for heir in [1, 0, 1] {
        store.membership().move_leader(heir)?;
        await_writes(written)?;
    }
    // Only the winner has the newest writes, so the member that missed them has to vote for it.
    for [winner, voter] in [[0, 2], [2, 0]] {
        store.membership().move_leader(1)?;
        store.member(voter).kill()?;
        await_writes(written)?;
        store.member(1).kill()?;
        store.member(voter).start()?;
        ensure!(store.membership().leader(PATIENCE)? == winner);
        store.member(1).start()?;
        store.wait_serving(PATIENCE)?;
    }
    Ok(())
}

/// Writes keys whose value is the key, until the test drops the receiver.
async fn write(endpoint: MemberEndpoint, written: watch::Sender<Vec<String>>) {
    let mut pace = tokio::time::interval(Duration::from_millis(10));
    pace.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut channel = None;
    for count in (0_u64..).take_while(|_| !written.is_closed()) {
        pace.tick().await;
        let Some(channel) = &channel else {
            channel = endpoint.connect(CALL_TIMEOUT).await.ok();
            continue;
        };
        let (key, mut client) = (format!("load/{}/{count}", endpoint.name), KvClient::new(channel.clone()));
        if let Ok(Ok(_)) = tokio::time::timeout(CALL_TIMEOUT, client.put(wire::put(&key, &key, 0))).await {
            written.send_modify(|keys| keys.push(key));
        }
    }
}

fn await_writes(written: &watch::Receiver<Vec<String>>) -> Result<()> {
    let wanted = written.borrow().len() + WRITES_PER_STEP;
    until("the store takes writes", || {
        ensure!(written.borrow().len() >= wanted);
        Ok(())
    })
}

fn ask_overview(store: &StoreCluster) -> Result<Option<Overview>> {
    let endpoint = store.endpoints().remove(0);
    store.gateway().run(async move {
        Ok(overview::ask(&mut MaintenanceClient::new(endpoint.connect(PATIENCE).await?)).await?.1)
    })
}
