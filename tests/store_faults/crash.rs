//! A store member ends at every step between append, sync, apply, purge, compaction and snapshot; nothing acknowledged is
//! lost, nothing happens twice, and no revision is skipped or given again.
//!
//! Each row arms one point of `store/src/failpoint.rs`. Tests are named by the etcd issues that they are about.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use balsa_lab::eventually;
use balsa_store::failpoint::Point;

use crate::load::{self, Acknowledged, Load};
use crate::members::Members;

/// Point, and the pass through it that ends the process: some work is done by then.
const ALONE: [(Point, u64); 10] = [
    (Point::LogBeforeSync, 40),
    (Point::LogAfterSync, 40),
    (Point::ApplyBeforeWrite, 40),
    (Point::ApplyAfterWrite, 40),
    (Point::StateBeforeSync, 2),
    (Point::StateAfterSync, 2),
    (Point::LogAfterPurge, 2),
    (Point::CompactionBeforeFirstStep, 2),
    (Point::CompactionAfterStep, 1),
    (Point::CompactionAfterLastStep, 2),
];

/// While it defragments, and so often: the second column family is the one with the keys.
const DEFRAGMENTING: [(Point, u64); 3] =
    [(Point::DefragmentAfterFlush, 1), (Point::DefragmentAfterFlush, 2), (Point::DefragmentAfterColumn, 2)];

/// On the member that catches up.
const RECEIVING: [Point; 3] =
    [Point::InstallBeforeMove, Point::InstallBeforePointer, Point::InstallAfterPointer];

const DEATH: Duration = Duration::from_secs(30);
const CATCH_UP: Duration = Duration::from_secs(30);
/// Writes until there is something to defragment.
const SOME: u64 = 50;
/// After so many writes the log no longer has what a member lacks that was there at the first: a batch is one entry, and
/// holds at most one write of each writer.
const PURGED_BEHIND: u64 = 2000;

/// 13766: the applied index and the data were written apart, so that entries were applied twice, or not at all. 18799: half of a
/// transaction. 17780, 16693 and 6633: the revision went back after a crash in a compaction.
#[test]
fn bug_13766_17780_16693_6633_18799_a_lone_member_that_ends_anywhere_loses_nothing() {
    check_rows(&ALONE, |(point, number)| alone(*point, *number, |_, _| Ok(())));
}

/// The short form of the three sweeps around it: one step of a write, of a defragmentation and of catching up.
#[test]
fn a_member_that_ends_at_one_step_of_each_kind_loses_nothing() -> Result<()> {
    alone(Point::LogBeforeSync, 40, |_, _| Ok(()))?;
    alone(Point::DefragmentAfterFlush, 1, defragment)?;
    receiving(Point::InstallBeforePointer)
}

/// 14685: a crash during a defragmentation left an applied index that was older than the data.
#[test]
fn bug_14685_a_member_that_ends_while_it_defragments_loses_nothing() {
    check_rows(&DEFRAGMENTING, |(point, number)| alone(*point, *number, defragment));
}

/// 20271: a crash in the middle of taking a snapshot over left a database that did not open.
#[test]
fn bug_20271_a_member_that_ends_while_it_catches_up_catches_up() {
    check_rows(&RECEIVING, |point| receiving(*point));
}

/// Each checkpoint is a flush, and RocksDB stalls writes after many of them.
#[test]
fn a_member_that_stays_down_costs_the_leader_few_checkpoints() -> Result<()> {
    let mut members = Members::new(3)?;
    members.start_all(Some((Point::CheckpointAfterMake, 5)))?;
    let (leader, down) = (members.leader()?, members.follower()?);
    members.kill(down)?;
    let load = Load::start(members.endpoint(leader));
    let written = load.wait_for(2 * PURGED_BEHIND, 4 * CATCH_UP);
    load.stop();
    written
}

#[test]
fn a_member_that_cannot_save_snapshots_gets_them_with_pauses_and_catches_up_once_it_can() -> Result<()> {
    let mut members = Members::new(3)?;
    members.start_all(None)?;
    let (leader, behind) = (members.leader()?, members.follower()?);
    members.kill(behind)?;
    let load = Load::start(members.endpoint(leader));
    load.wait_for(PURGED_BEHIND, 4 * CATCH_UP)?;
    let acknowledged = load.stop();
    // Not even root can create a directory there.
    let snapshots = members.data_dir(behind).join("member/snap");
    std::fs::remove_dir(&snapshots)?;
    std::os::unix::fs::symlink("/proc/self/ns", &snapshots)?;
    let began = Instant::now();
    members.spawn(behind, None)?;
    eventually("five transfers fail", 2 * CATCH_UP, || {
        let mut failures = 0.0_f64;
        for member in 0..3 {
            failures = failures.max(failed_transfers(&members.endpoint(member))?);
        }
        ensure!(failures >= 5.0, "only {failures}");
        Ok(())
    })?;
    // The first four pauses. A slow machine only adds to them.
    ensure!(began.elapsed() >= Duration::from_millis(3750), "they took only {:?}", began.elapsed());
    std::fs::remove_file(&snapshots)?;
    std::fs::create_dir(&snapshots)?;
    caught_up(&members, behind, &acknowledged)
}

fn failed_transfers(endpoint: &str) -> Result<f64> {
    let page = Command::new("curl")
        .args(["--max-time", "5", "--noproxy", "*", &format!("{endpoint}/metrics")])
        .output()?
        .stdout;
    let page = String::from_utf8(page)?;
    let series = page.lines().filter(|line| line.starts_with("etcd_network_snapshot_send_failures"));
    Ok(series.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum())
}

#[test]
fn a_leader_that_ends_while_it_sends_a_snapshot_loses_nothing() -> Result<()> {
    let mut members = Members::new(3)?;
    members.start_all(Some((Point::CheckpointAfterMake, 1)))?;
    let behind = members.follower()?;
    members.kill(behind)?;
    let others: Vec<usize> = (0..3).filter(|member| *member != behind).collect();
    let load = Load::start(members.endpoint(others[0]));
    // Once the log is purged beyond the member that is gone, the leader makes a checkpoint for it.
    let dead = members.wait_for_any_death(&others, Point::CheckpointAfterMake, DEATH)?;
    let acknowledged = load.stop();
    // The other one is armed as well, and would end at its turn to lead.
    members.kill(if dead == others[0] { others[1] } else { others[0] })?;
    for member in 0..3 {
        members.spawn(member, None)?;
    }
    for member in 0..3 {
        caught_up(&members, member, &acknowledged)?;
    }
    judge(&members, dead, &acknowledged)
}

/// Runs every row, and reports all that fail.
fn check_rows<T: std::fmt::Debug>(rows: &[T], run: impl Fn(&T) -> Result<()>) {
    let failed = |row: &T| run(row).err().map(|error| format!("{row:?}: {error:#}"));
    let failures: Vec<String> = rows.iter().filter_map(failed).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

/// `also` happens while clients write.
fn alone(point: Point, number: u64, also: fn(&Load, &str) -> Result<()>) -> Result<()> {
    let mut members = Members::new(1)?;
    members.start(0, Some((point, number)))?;
    let load = Load::start(members.endpoint(0));
    also(&load, &members.endpoint(0))?;
    members.wait_for_death(0, point, DEATH)?;
    let acknowledged = load.stop();
    members.start(0, None)?;
    judge(&members, 0, &acknowledged)
}

fn defragment(load: &Load, endpoint: &str) -> Result<()> {
    load.wait_for(SOME, DEATH)?;
    // The member ends under it.
    let answer = load::defragment(endpoint);
    ensure!(answer.is_err(), "the defragmentation came to its end");
    Ok(())
}

fn receiving(point: Point) -> Result<()> {
    let mut members = Members::new(3)?;
    members.start_all(None)?;
    members.kill(2)?;
    let load = Load::start(members.endpoint(0));
    load.wait_for(PURGED_BEHIND, DEATH)?;
    members.spawn(2, Some((point, 1)))?;
    members.wait_for_death(2, point, DEATH)?;
    let acknowledged = load.stop();
    members.start(2, None)?;
    caught_up(&members, 2, &acknowledged)?;
    judge(&members, 0, &acknowledged)
}

/// The member's own state, without asking the others, holds what was acknowledged.
fn caught_up(members: &Members, member: usize, acknowledged: &Acknowledged) -> Result<()> {
    eventually("the member has everything", CATCH_UP, || {
        let found = load::read_all(&members.endpoint(member), true)?;
        acknowledged.check(&found)
    })
}

pub fn judge(members: &Members, member: usize, acknowledged: &Acknowledged) -> Result<()> {
    ensure!(acknowledged.revision > 0, "nothing was acknowledged before the end: the row tests nothing");
    let endpoint = members.endpoint(member);
    let found = load::read_all(&endpoint, false)?;
    acknowledged.check(&found)?;
    let next = load::put(&endpoint, "after", "1")?;
    ensure!(next > acknowledged.revision, "revision {next} was given before: {}", acknowledged.revision);
    // After the put, because the load may have compacted its very last revision.
    load::check_history(&endpoint, next)
}
