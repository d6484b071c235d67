//! The expectation `storeConsistency`: runs the lab's workloads in a prefix of the live store, and judges their history.
//!
//! It is a process of its own, which outlives a kill or a pause of Balsa. It ends when its job's file is removed, or on time.

#![expect(clippy::disallowed_methods, reason = "the process serves no requests")]

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use balsa_base::atomic_file;
use balsa_base::poll::Poll;
use balsa_chaos_engine::history::key_space::KeySpace;
use balsa_chaos_engine::history::{History, Incident, Record, Recorder, Request};
use balsa_chaos_engine::properties::{OF_CLUSTERS, Property};
use balsa_chaos_engine::report::verdict::Demands;
use balsa_chaos_engine::report::{Heading, Verdict, write_verdict};
use balsa_wire::etcd::etcdserverpb::DeleteRangeRequest;
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use balsa_workloads::client::MemberEndpoint;
use balsa_workloads::{Context, Workload, finals, wire};
use futures::future::join_all;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::{sleep, timeout};
use tonic::transport::{Certificate, ClientTlsConfig, Identity};

use crate::api::experiment::unix_ms;
use crate::api::strike::{Finding, Report, Stage};
use crate::limits::{PATIENCE, STORE_CHECK, TICK};

/// Called with this and a folder, the running program must call [`run`].
pub const SUBCOMMAND: &str = "check-store";
pub(crate) const JOB_FILE: &str = "job.json";
pub(crate) const REPORT_FILE: &str = "report.json";

const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// Above the numbers of the workloads' clients.
const FIRST_BEAT_CLIENT: u32 = 500;
/// The search for an order of operations is quick only while a key has few of them.
const BEATS_PER_KEY: u64 = 8;

#[derive(Serialize, Deserialize)]
pub(crate) struct Job {
    /// The uid of this machine, which owns the prefix.
    pub owner: String,
    /// Names and client URLs.
    pub members: Vec<(String, String)>,
    pub credentials: Credentials,
    pub seed: u32,
    pub length: Duration,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Credentials {
    pub ca: Option<PathBuf>,
    pub certificate_and_key: Option<(PathBuf, PathBuf)>,
}

pub fn run(folder: &Path) -> Result<()> {
    rustls::crypto::aws_lc_rs::default_provider().install_default().ok();
    // It has inherited Balsa's protection from the OOM killer, and holds the history in memory.
    std::fs::write("/proc/self/oom_score_adj", "1000")?;
    std::fs::write("/proc/self/comm", "balsa-check")?;
    let job: Job = serde_json::from_slice(&std::fs::read(folder.join(JOB_FILE))?)?;
    let (runtime, mut report) =
        (tokio::runtime::Builder::new_current_thread().enable_all().build()?, Report::default());
    let outcome = runtime
        .block_on(record(folder, &job, &mut report))
        .and_then(|history| judge(folder, &job, &history, &mut report));
    (report.phase, report.problem) =
        (Stage::Ended, outcome.err().map(|error| format!("{error:#}")).unwrap_or_default());
    save(folder, &report)
}

async fn record(folder: &Path, job: &Job, report: &mut Report) -> Result<History> {
    let (members, own) = (endpoints(job)?, format!("/balsa-chaos/{}/", job.owner));
    let space = KeySpace {
        prefix: format!("{own}{:08x}/", rand::random::<u32>()),
        lease_offset: rand::random_range(1 << 60..1 << 62),
        revision: clear(&members, &own).await?,
        client_ports: balsa_faults::SPARED_CLIENT_PORTS,
    };
    let (recorder, collected) = Recorder::start(folder.join("history.jsonl"))?;
    let context = Context {
        members,
        recorder: recorder.within(space),
        timeout: REQUEST_TIMEOUT,
        seed: job.seed.into(),
        stop: Default::default(),
    };
    let clients = balsa_workloads::start(&workloads(context.members.len())?, &context);
    let outcome = beat(folder, job, &context, report).await;
    context.stop.cancel();
    clients.join_all().await;
    read_finals(&context).await;
    outcome.and(clear(&context.members, &context.recorder.space().prefix).await)?;
    drop(context);
    collected.finish()
}

/// They are slower than in the lab, and never compact.
fn workloads(members: usize) -> Result<Vec<Workload>> {
    let clients = members.max(2);
    Ok(serde_json::from_value(json!([
        { "kind": "register", "clients": clients, "pause": "50ms" },
        { "kind": "transaction", "clients": clients, "pause": "200ms" },
        { "kind": "append", "clients": clients, "pause": "200ms" },
        { "kind": "watch", "watchers": clients, "writers": clients, "keys": 3, "pause": "200ms" },
        { "kind": "lease", "clients": clients },
        { "kind": "lock", "clients": clients, "locks": 1 },
    ]))?)
}

/// Reports whether some member acknowledges writes, until the check must end.
async fn beat(folder: &Path, job: &Job, context: &Context, report: &mut Report) -> Result<()> {
    let mut clients = Vec::from_iter(
        (FIRST_BEAT_CLIENT..).take(context.members.len()).map(|number| context.client(number).0),
    );
    let began = Instant::now();
    while folder.join(JOB_FILE).try_exists()? {
        ensure!(began.elapsed() < job.length.min(2 * STORE_CHECK), "the run took longer than the check can");
        let (at_ms, turn) = (unix_ms(Timestamp::now()), report.series.count());
        let put = |client| Request::Put {
            key: format!("beat/{client}/{}", turn / BEATS_PER_KEY),
            value: turn.to_string(),
            lease: 0,
        };
        let writes = join_all(clients.iter_mut().map(|client| client.run(put(client.number())))).await;
        let quickest_us = writes
            .iter()
            .flatten()
            .filter(|write| write.reply().is_some())
            .map(|write| write.return_us - write.call_us)
            .min();
        report.series.add(
            at_ms,
            quickest_us.map(Duration::from_micros).ok_or("no member acknowledges a write".to_owned()),
        );
        save(folder, report)?;
        sleep(TICK).await;
    }
    Ok(())
}

async fn read_finals(Context { members, recorder, .. }: &Context) {
    let mut revision = 0;
    for member in members {
        let record = match patiently(async |_| {
            finals::read_all(member.clone(), recorder.space().clone(), revision).await
        })
        .await
        {
            Ok(state) => {
                revision = state.revision;
                Record::Final(state)
            }
            Err(error) => Record::Incident(Incident {
                member: member.name.clone(),
                at_us: recorder.now_us(),
                text: format!("does not serve after the faults: {error:#}"),
            }),
        };
        recorder.record(record).await;
    }
}

/// Deletes the keys with this prefix, and returns the revision. The leases expire within seconds.
async fn clear(members: &[MemberEndpoint], prefix: &str) -> Result<i64> {
    let delete = async |turn: usize| {
        let mut client = KvClient::new(members[turn % members.len()].connect(REQUEST_TIMEOUT).await?);
        let request =
            DeleteRangeRequest { range_end: wire::prefix_end(prefix).into(), ..wire::delete(prefix) };
        Ok(timeout(REQUEST_TIMEOUT, client.delete_range(request))
            .await??
            .into_inner()
            .header
            .unwrap_or_default()
            .revision)
    };
    patiently(delete).await.with_context(|| format!("delete the keys below {prefix}"))
}

async fn patiently<T>(attempt: impl AsyncFn(usize) -> Result<T>) -> Result<T> {
    let mut turns = 0..;
    let bounded = async || timeout(PATIENCE, attempt(turns.next().unwrap_or_default())).await?;
    Poll { interval: TICK, timeout: PATIENCE }.until(bounded).await
}

fn judge(folder: &Path, job: &Job, history: &History, report: &mut Report) -> Result<()> {
    let properties =
        Property::all().into_iter().filter(|property| !OF_CLUSTERS.contains(&property.name())).collect();
    let verdict = Verdict::judge(history, &Demands { properties, writes_resume_within: None });
    report.findings =
        verdict.checks.iter().map(|(name, check)| (name.to_string(), Finding::of(check))).collect();
    let heading = Heading {
        scenario: "storeConsistency",
        about: "The lab's workloads on the live store.",
        seed: job.seed.into(),
        target: "the cluster's store",
    };
    if verdict.exit_code() == 0 { Ok(()) } else { write_verdict(folder, &heading, history, &verdict) }
}

fn endpoints(Job { members, credentials, .. }: &Job) -> Result<Vec<MemberEndpoint>> {
    ensure!(!members.is_empty(), "no member of the store is up");
    let read = |path: &Path| std::fs::read(path).with_context(|| format!("read {}", path.display()));
    let mut tls = ClientTlsConfig::new()
        .ca_certificates(credentials.ca.as_deref().map(read).transpose()?.map(Certificate::from_pem));
    if let Some((certificate, key)) = &credentials.certificate_and_key {
        tls = tls.identity(Identity::from_pem(read(certificate)?, read(key)?));
    }
    let endpoint = |(name, url): &(String, String)| {
        let host = url.parse::<http::Uri>()?.host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        Ok(MemberEndpoint {
            name: name.clone(),
            url: url.clone(),
            tls: url.starts_with("https:").then(|| tls.clone().domain_name(host)),
        })
    };
    members.iter().map(endpoint).collect()
}

fn save(folder: &Path, report: &Report) -> Result<()> {
    atomic_file::write(&folder.join(REPORT_FILE), &serde_json::to_vec(report)?, atomic_file::PRIVATE)
        .context("write the report")
}
