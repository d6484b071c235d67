//! Runs a store with default flags whose links and disks are all slow, and measures whether it serves and replaces a dead leader.

use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use balsa_faults::{Effect, Job, Traffic};
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use futures::future::try_join_all;
use tempfile::TempDir;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::disk::{Metadata, Trouble};
use crate::faults::{Arena, links};
use crate::workloads::client::MemberEndpoint;
use crate::workloads::wire;
use crate::{Condition, Release, Setup, StoreCluster, Target, sweep};

/// For the start, and for all members to serve.
pub const PATIENCE: Duration = Duration::from_secs(40);
const LOSS: f64 = 0.02;
/// A call that was forwarded to the dead leader may hang, so each member gets new ones meanwhile.
const RETRY: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, Debug)]
pub struct Cell {
    pub members: u8,
    /// Each direction varies by a tenth.
    pub round_trip: Duration,
    pub sync: Duration,
}

pub struct SlowStore {
    _distance: Distance,
    cluster: StoreCluster,
    _data: TempDir,
}

impl SlowStore {
    /// The cluster forms at full speed. The links to its clients stay fast.
    pub fn start(cell: Cell, target: &Target, logs: &Path) -> Result<Self> {
        let data = sweep::temp_dir().context("make a data directory")?;
        let mut cluster = StoreCluster::start(&Setup {
            members: cell.members,
            target,
            older: None,
            release: Release::default(),
            data: data.path(),
            logs,
            forgetful: Some(Metadata::Journaled),
            tls: false,
        })?;
        cluster.wait_serving(PATIENCE)?;
        for member in 0..cell.members.into() {
            cluster.set_trouble(member, Trouble { sync_delay: cell.sync, ..Trouble::default() })?;
        }
        let hosts: Vec<_> =
            cluster.members().iter().map(|member| (member.host().namespace(), member.address())).collect();
        Ok(Self { _distance: Distance::between(&hosts, cell.round_trip)?, cluster, _data: data })
    }

    pub fn cluster(&self) -> &StoreCluster {
        &self.cluster
    }

    /// Returns how long it took until every running member had acknowledged a write, or `None` unless each also served a
    /// linearizable read within [`PATIENCE`].
    pub fn serve(&self) -> Result<Option<Duration>> {
        let members = self.cluster.members().iter().zip(self.cluster.endpoints());
        let running = members.filter(|(member, _)| member.condition() == Condition::Running);
        let calls: Vec<_> = running.map(|(_, endpoint)| write_and_read(endpoint)).collect();
        let times = self.cluster.gateway().run(async { timeout(PATIENCE, try_join_all(calls)).await });
        Ok(times.ok().transpose()?.and_then(|times| times.into_iter().max()))
    }

    pub fn kill_leader(&mut self) -> Result<()> {
        let leader = self.cluster.membership().leader(PATIENCE)?;
        self.cluster.kill(leader)
    }
}

/// Delays the packets between hosts and loses a few, until it is dropped.
pub struct Distance(Vec<Job>);

impl Distance {
    /// Each host is a network namespace and its address.
    pub fn between(hosts: &[(&str, Ipv4Addr)], round_trip: Duration) -> Result<Self> {
        let mut distance = Self(Vec::new());
        for (namespace, own) in hosts {
            let others = hosts.iter().filter(|(_, address)| address != own);
            let peers = others.map(|(_, address)| IpAddr::from(*address).into()).collect();
            let traffic = Traffic { incoming: true, peers: Some(peers), ..Traffic::default() };
            let delay = Effect::Delay { latency: round_trip / 2, jitter: round_trip / 20 };
            for effect in
                [Effect::Drop { share: LOSS }].into_iter().chain((!round_trip.is_zero()).then_some(delay))
            {
                let job = links::job_in(rand::random(), namespace, traffic.clone(), effect);
                links::inject(&job)?;
                distance.0.push(job);
            }
        }
        Ok(distance)
    }
}

impl Drop for Distance {
    fn drop(&mut self) {
        for job in &self.0 {
            // The fault ends with its host anyway.
            drop(links::undo(job));
        }
    }
}

/// Returns the time until the write was acknowledged.
async fn write_and_read(endpoint: MemberEndpoint) -> Result<Duration> {
    let began = Instant::now();
    let mut client = KvClient::new(endpoint.connect(PATIENCE).await?);
    let mut writes = JoinSet::<bool>::new();
    let mut retries = tokio::time::interval(RETRY);
    loop {
        tokio::select! {
            Some(answer) = writes.join_next() => {
                if answer? {
                    break;
                }
            }
            _ = retries.tick() => {
                let mut client = client.clone();
                writes.spawn(async move { client.put(wire::put("grid", "", 0)).await.is_ok() });
            }
        }
    }
    let took = began.elapsed();
    while client.range(wire::get("grid", false)).await.is_err() {
        sleep(RETRY).await;
    }
    Ok(took)
}
