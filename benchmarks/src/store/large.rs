//! What a large state costs: memory, a restart, and the wait of a put while the members are busy with it.

use std::convert::identity;
use std::path::Path;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use balsa_lab::eventually;
use balsa_wire::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use balsa_wire::etcd::etcdserverpb::{DefragmentRequest, SnapshotRequest};
use tokio::runtime::Runtime;
use tokio::sync::oneshot;

use super::group::{Group, Setup};
use super::load::{self, Operation};
use super::socket::channel;
use super::wire::Client;
use super::{MEMBERS, Options};
use crate::report::{Figures, Report, Row};
use crate::sample::Sample;
use crate::spread::Spread;

const KEYS: u64 = 1_000_000;
const CLIENTS: usize = 8;
const QUIET: Duration = Duration::from_secs(4);
/// Puts that a member misses before it catches up: more than either keeps in memory for it.
const MISSED: Duration = Duration::from_secs(6);
/// Puts after the restarts that are not measured. A virtual machine may stall while it hands their memory back to its host.
const SETTLE: Duration = Duration::from_secs(10);
/// The longest that one piece of maintenance may take.
const PATIENCE: Duration = Duration::from_secs(300);
const NAME: &str = "1,000,000 keys";

pub fn run(options: &Options, dir: &Path, runtime: &Runtime, report: &mut Report) -> Result<()> {
    if !options.wants(NAME) {
        return Ok(());
    }
    let (our_figures, our_puts) = one(&options.ours(), dir, runtime)?;
    let (their_figures, their_puts) = one(&options.stock(), dir, runtime)?;
    report.figures(our_figures, their_figures);
    for ((name, ours), (_, theirs)) in our_puts.into_iter().zip(their_puts) {
        report.row(Row { name, aim: "", p99_aim: "", ours: vec![ours], theirs: vec![theirs] });
    }
    Ok(())
}

/// Returns the figures, and the puts of each phase.
fn one(setup: &Setup, dir: &Path, runtime: &Runtime) -> Result<(Figures, Vec<(&'static str, Sample)>)> {
    let dir = dir.join("large");
    let mut group = Group::start(setup, MEMBERS, &dir, runtime)?;
    runtime.block_on(load::fill_scattered(&group.leader_endpoint(runtime)?, "list/", KEYS))?;
    let memory = group.resident_mib();
    let leader = group.leader(runtime)?;
    let follower = (leader + 1) % MEMBERS;
    let restart = group.restarts(follower, runtime)?;
    wait_until_idle(&group)?;
    let idle_restart = group.restarts(follower, runtime)?;
    let endpoint = group.leader_endpoint(runtime)?;
    runtime.block_on(put(&endpoint, SETTLE))?;
    let mut puts = vec![("put, 8 clients, 1,000,000 keys: quiet", runtime.block_on(put(&endpoint, QUIET))?)];
    let snapshot = runtime.block_on(put_during(&endpoint, stream_snapshot(&endpoint)))?;
    puts.push(("… while a snapshot streams", snapshot.puts));
    let defragment = runtime.block_on(put_during(&endpoint, defragment(&endpoint)))?;
    puts.push(("… while the leader defragments", defragment.puts));
    let compact = runtime.block_on(put_during(&endpoint, compact(&endpoint)))?;
    puts.push(("… while compacting the whole history", compact.puts));
    group.stop(follower)?;
    runtime.block_on(put(&endpoint, MISSED))?;
    // The puts also keep etcd going: a member that got a snapshot may not serve before the next write.
    let resumed = std::thread::scope(|scope| {
        let (serves, serving) = oneshot::channel();
        let busy = scope.spawn(|| runtime.block_on(put_during(&endpoint, async { Ok(serving.await?) })));
        group.resume(follower, runtime)?;
        // The load is gone only after an error, which the join returns.
        let _ = serves.send(());
        busy.join().expect("the load does not panic")
    })?;
    puts.push(("… while a member catches up", resumed.puts));
    runtime.block_on(load::fill_scattered(&endpoint, "list/", KEYS))?;
    wait_until_idle(&group)?;
    let aged_restart = group.restarts(follower, runtime)?;
    drop(group);
    std::fs::remove_dir_all(&dir).context("remove the large state")?;
    let figures = vec![
        ("memory per member at 1,000,000 keys × 256 B, MiB", "≤ 0.5", memory),
        ("restart to serving right after loading 1,000,000 keys, s", "< 1 s", restart),
        ("… once all members are idle, s", "< 1 s", idle_restart),
        ("… with a second version of each key, s", "< 1 s", aged_restart),
        ("a snapshot of 1,000,000 keys beside those puts, s", "≤ 1.5", snapshot.seconds),
        ("… defragmentation, s", "", defragment.seconds),
        ("… compaction, s", "", compact.seconds),
    ];
    Ok((figures, puts))
}

/// After a bulk load all three members rewrite their files for a while, on the processors that a restart needs.
pub(super) fn wait_until_idle(group: &Group) -> Result<()> {
    eventually("idle members", Duration::from_secs(120), || {
        let before = group.cpu_seconds();
        std::thread::sleep(Duration::from_secs(1));
        ensure!(group.cpu_seconds() - before < 0.2, "they are busy");
        Ok(())
    })
}

async fn put(endpoint: &str, round: Duration) -> Result<Sample> {
    load::run(endpoint, Operation::Put, CLIENTS, round).await
}

/// Puts from the start of `other` until a whole round after its end, since freeing what it used takes time too.
async fn put_during(endpoint: &str, other: impl Future<Output = Result<()>>) -> Result<Busy> {
    let (started, took) = (Instant::now(), OnceLock::new());
    let puts = async {
        let (mut latencies, mut is_last) = (Vec::new(), false);
        while !is_last {
            is_last = took.get().is_some();
            latencies.extend(load::latencies(endpoint, Operation::Put, CLIENTS, QUIET).await?.0);
        }
        Ok(Sample::of(latencies, started.elapsed()))
    };
    let other = async {
        tokio::time::timeout(PATIENCE, other).await.context("the maintenance does not end")??;
        anyhow::Ok(*took.get_or_init(|| started.elapsed()))
    };
    let (puts, took) = tokio::try_join!(puts, other)?;
    Ok(Busy { puts, seconds: Spread::from_iter([took.as_secs_f64()]) })
}

/// The puts beside one piece of maintenance, and how long that took.
struct Busy {
    puts: Sample,
    seconds: Spread,
}

async fn compact(endpoint: &str) -> Result<()> {
    Client::connect(endpoint, 1).await?[0].compact().await
}

async fn stream_snapshot(endpoint: &str) -> Result<()> {
    let mut client = MaintenanceClient::new(channel(endpoint, identity).await?);
    let mut parts = client.snapshot(SnapshotRequest {}).await.context("ask for a snapshot")?.into_inner();
    while parts.message().await.context("receive a snapshot")?.is_some() {}
    Ok(())
}

async fn defragment(endpoint: &str) -> Result<()> {
    let mut client = MaintenanceClient::new(channel(endpoint, identity).await?);
    client.defragment(DefragmentRequest {}).await.context("defragment").map(drop)
}
