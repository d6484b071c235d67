//! `bench` runs the workloads of etcd's benchmark tool, with its flags and report.
//!
//! A bench writes into the store that it measures and leaves its keys there, as the stock tool does.

pub mod lease_keepalive;
pub mod put;
pub mod range;
pub mod stm;
pub mod txn;
pub mod watch;
pub mod watch_get;
pub mod watch_latency;
pub mod watchers;

use std::time::{SystemTime, UNIX_EPOCH};

use balsa_wire::etcd::etcdserverpb::PutRequest;
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use bytes::Bytes;
use clap::Subcommand;

use super::connect::{self, Connection};
use super::failure::Failure;
use super::flags::Flags;
use super::progress::Progress;
use super::report::Report;
use super::{endpoint, load, say};

/// What all benches take.
#[derive(Debug, Clone, clap::Args)]
pub struct Common {
    /// Number of connections, shared by the clients
    #[arg(long, global = true, default_value_t = 1)]
    conns: usize,
    /// Number of concurrent clients
    #[arg(long, global = true, default_value_t = 1)]
    clients: usize,
    /// Print figures without rounding
    #[arg(long, global = true)]
    precise: bool,
    /// Also print figures for each second of the run
    #[arg(long, global = true)]
    sample: bool,
    /// Send all requests to the leader
    #[arg(long, global = true)]
    target_leader: bool,
}

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Measure single writes
    Put(put::Args),
    /// Measure transactions that write
    TxnPut(txn::PutArgs),
    /// Measure a mix of read and write transactions
    TxnMixed(txn::MixedArgs),
    /// Measure reads of a key or a range
    Range(range::Args),
    /// Measure creating many watchers, and then delivering events to them
    Watch(watch::Args),
    /// Measure the time from the start of a write until each watcher receives it
    WatchLatency(watch_latency::Args),
    /// Measure reads while many watchers catch up from an old revision
    WatchGet(watch_get::Args),
    /// Measure lease renewals
    LeaseKeepalive(lease_keepalive::Args),
    /// Measure optimistic read-modify-write transactions
    Stm(stm::Args),
}

pub async fn run(flags: &Flags, common: Common, verb: Verb) -> Result<(), Failure> {
    let leader;
    let flags = if common.target_leader {
        leader = Flags { endpoints: vec![leader_endpoint(flags).await?], ..flags.clone() };
        &leader
    } else {
        flags
    };
    let bench = Bench { connections: load::connections(flags, common.conns).await?, flags, common };
    match verb {
        Verb::Put(args) => put::run(&bench, args).await,
        Verb::TxnPut(args) => txn::run_put(&bench, args).await,
        Verb::TxnMixed(args) => txn::run_mixed(&bench, args).await,
        Verb::Range(args) => range::run(&bench, args).await,
        Verb::Watch(args) => watch::run(&bench, args).await,
        Verb::WatchLatency(args) => watch_latency::run(&bench, args).await,
        Verb::WatchGet(args) => watch_get::run(&bench, args).await,
        Verb::LeaseKeepalive(args) => lease_keepalive::run(&bench, args).await,
        Verb::Stm(args) => stm::run(&bench, args).await,
    }
}

/// What a bench works with.
pub struct Bench<'a> {
    flags: &'a Flags,
    common: Common,
    connections: Vec<Connection>,
}

impl Bench<'_> {
    /// The plan of a load; a rate of 0 is as fast as it goes.
    fn plan(&self, total: u64, rate: u64) -> load::Plan {
        load::Plan { clients: self.common.clients, total, time: None, rate: (rate > 0).then_some(rate) }
    }

    /// Sends `total` requests to the KV service. `act` gets a client and the number of the request.
    async fn load_kv<F, A>(&self, name: &'static str, total: u64, rate: u64, act: A) -> Report
    where
        F: Future<Output = Result<(), tonic::Status>> + Send + 'static,
        A: Fn(KvClient<Connection>, u64) -> F + Clone + Send + 'static,
    {
        let flags = self.flags.clone();
        let act = move |connection, number| act(connect::kv(&flags, connection), number);
        load::run(self.plan(total, rate), &self.connections, Progress::new(name, total), act).await
    }

    /// Prints the report. Requests that failed make the bench fail: its figures are not what was asked for.
    fn tell(&self, report: &Report) -> Result<(), Failure> {
        say(report.text(self.common.precise))?;
        if self.common.sample {
            let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            say(report.series(now.saturating_sub(report.total).as_secs()))?;
        }
        if report.errors.is_empty() { Ok(()) } else { Err(Failure::said()) }
    }
}

async fn leader_endpoint(flags: &Flags) -> Result<String, Failure> {
    for endpoint in &flags.endpoints {
        let status = endpoint::status_of(flags, endpoint).await?;
        if status.header.is_some_and(|header| header.member_id == status.leader) {
            return Ok(endpoint.clone());
        }
    }
    Err(Failure::bad_args(format!("no leader endpoint given at {:?}", flags.endpoints)))
}

/// Which keys a load writes.
#[derive(Debug, Clone, Copy)]
struct Keys {
    bytes: usize,
    space: u64,
    sequential: bool,
}

impl Keys {
    /// The key of a request: a number, padded to the size.
    fn key(self, request: u64) -> Bytes {
        let space = self.space.max(1);
        let number = if self.sequential { request % space } else { rand::random_range(0..space) };
        numbered(number, self.bytes)
    }

    fn put(self, request: u64, value_bytes: usize) -> PutRequest {
        PutRequest { key: self.key(request), value: vec![b'v'; value_bytes].into(), ..PutRequest::default() }
    }
}

/// Big-endian in the last bytes, as many as fit: every key of a space is as long as every other.
fn numbered(number: u64, bytes: usize) -> Bytes {
    let mut key = vec![0u8; bytes.max(1)];
    for (at, byte) in key.iter_mut().rev().zip(number.to_be_bytes().iter().rev()) {
        *at = *byte;
    }
    key.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_numbers_of_the_size_asked_for() {
        let keys = Keys { bytes: 4, space: 300, sequential: true };
        assert_eq!(&keys.key(258)[..], [0, 0, 1, 2]);
        assert_eq!(keys.key(1), keys.key(301));
        assert_eq!(&numbered(0x0102, 1)[..], [2]);
    }
}
