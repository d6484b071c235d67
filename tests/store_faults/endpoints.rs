//! balsactl goes on through another endpoint when the first one's member is paused, dead or cut off.

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use balsa_lab::{Process, eventually, process};

use crate::load;
use crate::members::Members;

const PATIENCE: Duration = Duration::from_secs(60);

fn balsactl(endpoints: [String; 2], line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_balsactl"));
    command.args(["--endpoints", &endpoints.join(",")]).args(line.split(' '));
    command
}

fn through_two(members: &Members, line: &str) -> Command {
    balsactl([0, 1].map(|member| members.endpoint(member)), line)
}

fn eventually_prints(text: &str, mut command: Command) -> Result<()> {
    eventually(text, PATIENCE, || {
        let output = command.output()?;
        ensure!(String::from_utf8_lossy(&output.stdout).contains(text), "{output:?}");
        Ok(())
    })
}

fn started(count: usize) -> Result<Members> {
    let mut members = Members::new(count)?;
    members.start_all(None)?;
    Ok(members)
}

#[test]
fn a_paused_member_does_not_hide_the_others() -> Result<()> {
    let members = &mut started(3)?;
    load::put(&members.endpoint(0), "key", "value")?;
    members.pause(0)?;
    eventually_prints("value", through_two(members, "get key"))?;
    eventually_prints("leader |", through_two(members, "member status"))?;
    eventually_prints("does not answer, so it was not scrubbed", through_two(members, "verify --cluster"))
}

#[test]
fn a_waiter_gets_its_lock_after_its_member_has_died() -> Result<()> {
    let members = &mut started(3)?;
    load::put(&members.endpoint(0), "door/holder", "x")?;
    let log = members.data_dir(0).with_extension("waiter");
    let mut waiter = Process::start(&mut through_two(members, "lock --ttl 60 door echo entered"), &log)?;
    eventually_prints("\"count\":2", through_two(members, "get --prefix door/ -w json"))?;
    members.kill(0)?;
    eventually("the lock is free", PATIENCE, || process::run(&mut through_two(members, "del door/holder")))?;
    waiter.wait_for_log("entered", PATIENCE)
}

#[test]
fn an_observer_sees_an_election_after_its_member_has_died() -> Result<()> {
    let members = &mut started(3)?;
    load::put(&members.endpoint(0), "race/a", "first")?;
    let log = members.data_dir(0).with_extension("observer");
    let mut observer = Process::start(&mut through_two(members, "elect --listen race"), &log)?;
    observer.wait_for_log("first", PATIENCE)?;
    members.kill(0)?;
    eventually("a new proposal", PATIENCE, || load::put(&members.endpoint(1), "race/a", "second"))?;
    observer.wait_for_log("second", PATIENCE)?;
    ensure!(observer.log().matches("first").count() == 1, "{}", observer.log());
    Ok(())
}

/// Two stores stand for the sides of a partition. The lease's TTL shows which one has answered.
#[test]
fn a_lease_and_a_watch_leave_a_member_that_loses_its_peers() -> Result<()> {
    let (cut_off, healthy) = (&mut started(2)?, &started(1)?);
    let endpoints = [cut_off.endpoint(0), healthy.endpoint(0)];
    for (endpoint, ttl_seconds) in endpoints.iter().zip([10, 600]) {
        load::put(endpoint, "key", "before")?;
        load::grant_with_id(endpoint, ttl_seconds, 7)?;
    }
    let client = |name, line| {
        Process::start(&mut balsactl(endpoints.clone(), line), &healthy.data_dir(0).with_extension(name))
    };
    let mut renewer = client("renewer", "lease keep-alive 7")?;
    let mut watcher = client("watcher", "watch --rev 1 key")?;
    renewer.wait_for_log("TTL(10)", PATIENCE)?;
    watcher.wait_for_log("before", PATIENCE)?;

    cut_off.kill(1)?;
    load::put(&healthy.endpoint(0), "key", "after")?;
    renewer.wait_for_log("TTL(600)", PATIENCE)?;
    watcher.wait_for_log("after", PATIENCE)?;
    eventually_prints("after", balsactl(endpoints, "get key"))
}
