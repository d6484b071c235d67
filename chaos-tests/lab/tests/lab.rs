//! The lab on itself: a short run of the real store under faults must end well, the same harness must find a planted
//! violation, and the disk that forgets must forget.
//!
//! Needs root (namespaces, mounts) and the `balsa` binary beside this test or in `BALSA_BIN_DIR`, as `./dev test` has it.

use std::fs::{self, File};
use std::io::Write;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use balsa_chaos_engine::history::{History, Outcome, Reply, Request};
use balsa_chaos_engine::report::verdict::{Demands, Ending};
use balsa_chaos_engine::report::{self, Verdict};
use balsa_lab::Target;
use balsa_lab::disk::{ForgetfulDisk, Metadata, Survivors, Trouble};
use balsa_lab::grid::{Cell, PATIENCE, SlowStore};
use balsa_lab::scenario::run::Options;
use balsa_lab::scenario::{StoreScenario, find};
use rand::SeedableRng;
use rand::rngs::StdRng;

/// One run serves both: the second half is a lie told about the first.
#[test]
fn a_short_run_ends_well_and_a_planted_violation_is_found() {
    let runs = tempfile::tempdir().unwrap();
    let scenario = StoreScenario::parse(&find("smoke").unwrap()).unwrap();
    let mut history = run_once(&scenario, runs.path());
    let verdict = judge(&scenario, &history);
    assert_eq!(verdict.ending, Ending::Ok, "{}", verdict.text());
    assert!(verdict.operations.ok > 100, "too few operations to prove anything: {}", verdict.text());

    let told = make_a_read_stale(&mut history);
    let verdict = judge(&scenario, &history);
    assert_eq!(verdict.ending, Ending::Violated, "{}", verdict.text());
    let check = &verdict.checks["linearizable"];
    let is_found = check.violations.iter().any(|violation| violation.text.contains(&told));
    assert!(is_found, "the planted stale read of {told} was not found: {}", verdict.text());
}

#[test]
fn lists_leases_and_locks_survive_a_kill_a_jump_of_clocks_and_a_pause() {
    let verdict = ends_well("smoke-coordination");
    for (property, least) in
        [("append_lists", 100), ("lease_never_early", 20), ("lock_exclusive", 5), ("lock_fenced", 20)]
    {
        let looked_at = verdict.checks[property].looked_at;
        assert!(looked_at >= least, "{property} looked at {looked_at} only: {}", verdict.text());
    }
}

#[test]
fn certificates_are_renewed_and_a_member_is_replaced_while_clients_go_on() {
    let verdict = ends_well("smoke-renewal");
    assert!(verdict.operations.ok > 100, "too few operations to prove anything: {}", verdict.text());
}

#[test]
fn a_delay_slows_every_write_until_it_is_healed() {
    /// The scenario's latency less its jitter.
    const LEAST_DELAY_US: u64 = 150_000;
    let runs = tempfile::tempdir().unwrap();
    let scenario = StoreScenario::parse(&find("slow-network").unwrap()).unwrap();
    let history = run_once(&scenario, runs.path());
    let verdict = judge(&scenario, &history);
    assert_eq!(verdict.ending, Ending::Ok, "{}", verdict.text());
    let [delay, loss] = &history.faults[..] else { panic!("{:?}", history.faults) };
    assert_eq!([&delay.verb, &loss.verb], ["delay", "loss"]);
    // Writes are chosen by when they began. They take so long under the delay that few also end within it.
    let quickest_us = |began: Range<u64>| {
        let writes = history.operations.iter().filter(|one| one.request.writes() && one.reply().is_some());
        writes
            .filter(|one| began.contains(&one.call_us))
            .map(|one| one.return_us - one.call_us)
            .min()
            .unwrap_or_else(|| panic!("no acknowledged write began in {began:?} µs: {}", verdict.text()))
    };
    // The record includes the time to inject and to undo, but a fault never ends before its planned time.
    let plan = &scenario.faults[0];
    let planned_end_us = u64::try_from((plan.at.unwrap() + plan.lasts).as_micros()).unwrap();
    let delayed = quickest_us(delay.from_us + 1_500_000..planned_end_us - LEAST_DELAY_US);
    let healed = quickest_us(delay.until_us..u64::MAX);
    assert!(delayed >= LEAST_DELAY_US, "a write took {delayed} µs under {delay:?}");
    assert!(healed < LEAST_DELAY_US, "the quickest write after the delay took {healed} µs");
}

fn ends_well(name: &str) -> Verdict {
    let runs = tempfile::tempdir().expect("a temporary folder");
    let scenario =
        StoreScenario::parse(&find(name).expect("it is in the library")).expect("the library is understood");
    let history = run_once(&scenario, runs.path());
    let verdict = judge(&scenario, &history);
    assert_eq!(verdict.ending, Ending::Ok, "{}", verdict.text());
    let struck: std::collections::BTreeSet<_> = history.faults.iter().map(|fault| &fault.verb).collect();
    assert_eq!(struck.len(), scenario.faults.len(), "each fault struck: {:?}", history.faults);
    verdict
}

fn run_once(scenario: &StoreScenario, runs: &Path) -> History {
    let folder = report::make_folder(runs, &scenario.name, 1).expect("a folder in a fresh one");
    let options = Options {
        target: Target::Balsa,
        older: None,
        seed: 1,
        duration: None,
        folder,
        progress: |line| eprintln!("{line}"),
    };
    scenario.run(&options).expect("the run itself goes well")
}

fn judge(scenario: &StoreScenario, history: &History) -> Verdict {
    let properties = scenario.properties.clone();
    Verdict::judge(history, &Demands { properties, writes_resume_within: scenario.writes_resume_within })
}

/// Makes a linearizable read say that it saw nothing, and returns its key.
///
/// The read began after a put of its key was acknowledged. A read that overlaps the first put may see nothing.
fn make_a_read_stale(history: &mut History) -> String {
    let is_put_before = |wanted: &str, time_us| {
        history.operations.iter().any(|operation| {
            matches!(&operation.request, Request::Put { key, .. } if key == wanted)
                && operation.reply().is_some()
                && operation.return_us < time_us
        })
    };
    let position = history.operations.iter().rposition(|operation| {
        // Registers are never deleted.
        matches!(&operation.request, Request::Get { key, serializable: false }
            if key.starts_with("register/") && is_put_before(key, operation.call_us))
            && operation.reply().is_some()
    });
    let read = &mut history.operations[position.expect("a run of seconds has a read that follows a put")];
    let Request::Get { key, .. } = read.request.clone() else { unreachable!("found by this shape") };
    let revision = read.revision().unwrap_or_default();
    read.outcome = Outcome::Ok { revision, reply: Reply::Range { kvs: Vec::new(), count: 0 } };
    key
}

/// Through the kernel, as a store would: what was synced is there after the power comes back, the rest is not.
#[test]
fn a_mounted_disk_forgets_what_was_not_synced() {
    let place = balsa_lab::sweep::temp_dir().unwrap();
    let dir = place.path().join("disk");
    let mut disk = ForgetfulDisk::mount(&dir, Metadata::Journaled).unwrap();
    fs::create_dir(dir.join("sub")).unwrap();
    let mut log = File::create(dir.join("sub/log")).unwrap();
    log.write_all(b"synced ").unwrap();
    log.sync_all().unwrap();
    log.write_all(b"not synced").unwrap();
    fs::write(dir.join("never"), "x").unwrap();
    fs::hard_link(dir.join("never"), dir.join("twice")).unwrap();
    let names: Vec<_> = fs::read_dir(&dir).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    assert_eq!(names, ["never", "sub", "twice"]);
    drop(log);
    disk.power_cut(Survivors::Nothing, &mut StdRng::seed_from_u64(1)).unwrap();
    assert_eq!(fs::read_to_string(dir.join("sub/log")).unwrap(), "synced ");
    assert!(!dir.join("never").exists());
    disk.set_trouble(Trouble { full: true, ..Trouble::default() });
    let refused = fs::write(dir.join("more"), "y").unwrap_err();
    assert_eq!(refused.kind(), std::io::ErrorKind::StorageFull);
}

#[test]
fn a_store_across_regions_names_what_is_slow_and_replaces_its_leader() {
    let logs = tempfile::tempdir().unwrap();
    let cell = Cell { members: 3, round_trip: Duration::from_millis(150), sync: Duration::from_millis(400) };
    let mut store = SlowStore::start(cell, &Target::Balsa, logs.path()).unwrap();
    balsa_lab::eventually("the log names the disk and a peer", PATIENCE, || {
        assert!(store.serve()?.is_some_and(|took| took > cell.sync));
        let log = fs::read_to_string(logs.path().join("m1.log"))?;
        anyhow::ensure!(
            log.contains("a sync of its disk takes") && log.contains("a round trip to m2 takes"),
            "{log}"
        );
        Ok(())
    })
    .unwrap();
    let cluster = store.cluster();
    let url = cluster.members()[0].client_url() + "/metrics";
    let page = balsa_lab::process::output(cluster.clients_host().command("curl").args([
        "-sf",
        "--noproxy",
        "*",
        &url,
    ]))
    .unwrap();
    assert!(page.contains(r#"balsa_store_slow_seconds{part="peer",peer="m2"}"#), "{page}");

    store.kill_leader().unwrap();
    assert!(store.serve().unwrap().is_some());
}
