//! Checks progress while all members are merely slow: with the default timing they form a cluster, serve without an election,
//! and replace a dead leader.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use balsa_chaos_engine::history::Request;
use balsa_store::Config;

use super::clients::Client;
use super::machine::MakeRuntime;
use super::network::Weather;
use super::run::{Phase, judge, until, wire_findings};
use super::schedule::{Action, Entry, Fault, Target};
use super::trace::Place;
use super::world::World;

const STEP_MAX_MS: u64 = 40_000;
/// Longer than the store's own timeout of a request.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY: Duration = Duration::from_millis(50);
const LOSS_PERCENT: u32 = 2;
/// Small, so that the log is purged during the run.
const SNAPSHOT_COUNT: u64 = 8;
const STEADY_ROUNDS: usize = 4;

#[derive(Clone, Copy, Debug)]
pub struct Conditions {
    pub seed: u64,
    pub members: usize,
    pub round_trip_ms: u64,
    pub sync_ms: u64,
    pub pre_vote: bool,
}

/// Returns the milliseconds from the leader's death until another member leads.
pub fn run(conditions: Conditions, make: MakeRuntime) -> Result<u64> {
    let mut world = start(conditions, make)?;
    play(&mut world).with_context(|| {
        let trace = world.trace.whole();
        let events: Vec<_> = trace.lines().filter(|line| line.contains("lead")).collect();
        format!("{conditions:?}\n{}", events.join("\n"))
    })
}

fn start(conditions: Conditions, make: MakeRuntime) -> Result<World> {
    let Conditions { seed, members, round_trip_ms, sync_ms, pre_vote } = conditions;
    let defaults = Config::default();
    let adjust = |config: &mut Config| {
        config.heartbeat_interval = defaults.heartbeat_interval;
        config.election_timeout = defaults.election_timeout;
        config.snapshot_count = SNAPSHOT_COUNT;
        config.pre_vote = pre_vote;
    };
    let world = World::new(seed, members, None, true, make, &adjust)?;
    let delay_ms = (round_trip_ms * 45 / 100).max(1)..=(round_trip_ms * 55 / 100).max(1);
    world.network.set_weather(Weather { delay_ms, loss_percent: LOSS_PERCENT, duplicate_percent: 0 });
    for member in &world.members {
        member.disk.trouble(|trouble| trouble.sync_ms = sync_ms);
    }
    Ok(world)
}

fn play(world: &mut World) -> Result<u64> {
    let mut places = world.desk.places.clone();
    serve(world, &places).context("form the cluster")?;
    let leader = world.leader().context("nobody leads")?;
    let term = world.members[leader].leads_in();
    for _ in 0..STEADY_ROUNDS {
        serve(world, &places)?;
    }
    ensure!(world.members[leader].leads_in() == term, "a live leader was replaced");

    let killed_ms = world.now_ms;
    let action = Action::Fault(Fault::Kill(Target::Member(leader)));
    world.strike(&Entry { at_ms: killed_ms, for_ms: 3 * STEP_MAX_MS, action });
    places.retain(|place| *place != leader);
    let is_replaced = |world: &World| world.leader().is_some_and(|new| new != leader);
    ensure!(until(world, STEP_MAX_MS, is_replaced), "no leader within {STEP_MAX_MS} ms");
    let failover_ms = world.now_ms - killed_ms;
    serve(world, &places).context("serve under the new leader")?;

    if let Some(finding) = wire_findings(world, Phase::Judge).or(judge(world, Phase::Judge).pop()) {
        bail!("{}: {}", finding.property, finding.text);
    }
    Ok(failover_ms)
}

/// Each of the members takes a write and a linearizable read.
fn serve(world: &mut World, places: &[Place]) -> Result<()> {
    let served = Arc::new(AtomicUsize::new(0));
    for &place in places {
        let desk = world.desk.clone();
        let served = served.clone();
        world.spawn(async move {
            let key = format!("slow/{place}");
            let succeeds = async |request| {
                let done = Client::at(&desk, place as u32, place).run_within(CALL_TIMEOUT, request).await;
                done.is_some_and(|done| done.reply().is_some())
            };
            while !succeeds(Request::Put { key: key.clone(), value: desk.now_us().to_string(), lease: 0 })
                .await
                || !succeeds(Request::Get { key: key.clone(), serializable: false }).await
            {
                tokio::time::sleep(RETRY).await;
            }
            served.fetch_add(1, Ordering::Relaxed);
        });
    }
    let all_served = |_: &World| served.load(Ordering::Relaxed) == places.len();
    ensure!(until(world, STEP_MAX_MS, all_served), "not all members serve within {STEP_MAX_MS} ms");
    Ok(())
}
