//! Members of one cluster on this machine, ours or stock etcd's, started alike.

use std::convert::identity;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use balsa_lab::{Process, eventually, process, usage};
use balsa_wire::archive::archive_client::ArchiveClient;
use balsa_wire::archive::{ConfigureRequest, Keep, Rule};
use balsa_wire::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use balsa_wire::etcd::etcdserverpb::{RangeRequest, RangeResponse, StatusRequest};
use tokio::runtime::Runtime;

use super::super::sample::Sample;
use super::super::spread::Spread;
use super::socket::channel;
use super::wire::{self, Client};
use crate::servers::balsa;

/// Stock's own limit of a state is far below what is measured here.
const QUOTA_BYTES: u64 = 32 << 30;
const PATIENCE: Duration = Duration::from_secs(30);
/// Under load, etcd can take over half a minute to catch up before it serves.
const RESUME_PATIENCE: Duration = Duration::from_secs(180);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
const RESTARTS: usize = 3;

/// What is measured: this build, or a stock etcd wherever it lies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Program {
    Balsa,
    Stock(PathBuf),
}

impl Program {
    fn name(&self) -> &'static str {
        match self {
            Program::Balsa => "balsa",
            Program::Stock(_) => "etcd",
        }
    }

    fn base_port(&self) -> u16 {
        match self {
            Program::Balsa => 24_300,
            Program::Stock(_) => 25_300,
        }
    }

    fn command(&self) -> Result<Command> {
        match self {
            Program::Balsa => balsa("store"),
            Program::Stock(path) => {
                let mut command = Command::new(path);
                command.args(self.is_balsa().then_some("store"));
                Ok(command)
            }
        }
    }

    /// Another build of Balsa can take etcd's place.
    fn is_balsa(&self) -> bool {
        match self {
            Program::Balsa => true,
            Program::Stock(path) => path.ends_with("balsa"),
        }
    }

    /// The first line that the program tells of itself.
    pub fn version(&self) -> Result<String> {
        process::version(self.command()?).with_context(|| format!("ask {} for its version", self.name()))
    }
}

/// How members are started.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setup {
    pub program: Program,
    /// Between each other and with clients.
    pub tls: bool,
}

impl Setup {
    fn url(&self, port: usize) -> String {
        let scheme = if self.tls { "https" } else { "http" };
        format!("{scheme}://127.0.0.1:{}", usize::from(self.program.base_port()) + port)
    }
}

pub struct Group {
    size: usize,
    setup: Setup,
    dir: PathBuf,
    members: Vec<Process>,
}

impl Group {
    /// Returns once there is a leader.
    pub fn start(setup: &Setup, size: usize, dir: &Path, runtime: &Runtime) -> Result<Self> {
        std::fs::create_dir_all(dir).context("make a data directory")?;
        let mut group = Self { size, setup: setup.clone(), dir: dir.to_owned(), members: Vec::new() };
        for member in 0..size {
            group.members.push(group.launch(member)?);
        }
        group.leader(runtime)?;
        for member in &mut group.members {
            let ended = member.ended();
            anyhow::ensure!(ended.is_none(), "a member did not start:\n{}", member.log_tail(10));
        }
        if setup.program.is_balsa() {
            eventually("an archive", PATIENCE, || runtime.block_on(keep_history(&group.endpoint(0))))?;
        }
        Ok(group)
    }

    fn launch(&self, member: usize) -> Result<Process> {
        let program = &self.setup.program;
        let mut command = program.command()?;
        let name = format!("{}{member}", program.name());
        let cluster: Vec<_> =
            (0..self.size).map(|other| format!("{}{other}={}", program.name(), self.peer(other))).collect();
        command.args(["--name", &name, "--initial-cluster", &cluster.join(",")]);
        command.arg("--data-dir").arg(self.dir.join(&name));
        command.args(["--quota-backend-bytes", &QUOTA_BYTES.to_string()]);
        let (client, peer) = (self.endpoint(member), self.peer(member));
        command.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
        command.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
        if self.setup.tls {
            command.args(["--auto-tls", "--peer-auto-tls"]);
        }
        Process::start(&mut command, &self.dir.join(format!("{name}.log")))
    }

    pub fn endpoint(&self, member: usize) -> String {
        self.setup.url(2 * member)
    }

    fn peer(&self, member: usize) -> String {
        self.setup.url(2 * member + 1)
    }

    pub fn leader(&self, runtime: &Runtime) -> Result<usize> {
        let found = eventually("a leader", PATIENCE, || {
            let led = (0..self.size)
                .find(|member| runtime.block_on(leads(&self.endpoint(*member))).unwrap_or(false));
            led.context("nobody leads")
        });
        found.with_context(|| self.members[0].log_tail(10))
    }

    pub fn leader_endpoint(&self, runtime: &Runtime) -> Result<String> {
        Ok(self.endpoint(self.leader(runtime)?))
    }

    pub fn stop(&mut self, member: usize) -> Result<()> {
        self.members[member].stop().map(drop)
    }

    /// Starts a stopped member. Returns the seconds until it answered a read of its own state.
    pub fn resume(&mut self, member: usize, runtime: &Runtime) -> Result<f64> {
        let started = Instant::now();
        self.members[member] = self.launch(member)?;
        let endpoint = self.endpoint(member);
        loop {
            // A member may take the question and never answer.
            let read = async { tokio::time::timeout(PATIENCE, reads(&endpoint)).await };
            if let Ok(Ok(())) = runtime.block_on(read) {
                return Ok(started.elapsed().as_secs_f64());
            }
            anyhow::ensure!(started.elapsed() < RESUME_PATIENCE, "{}", self.members[member].log_tail(10));
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    /// The seconds that each of a few restarts of the member takes.
    pub(super) fn restarts(&mut self, member: usize, runtime: &Runtime) -> Result<Spread> {
        (0..RESTARTS).map(|_| self.stop(member).and_then(|()| self.resume(member, runtime))).collect()
    }

    /// Of all members since they started.
    pub fn cpu_seconds(&self) -> f64 {
        self.pids().map(usage::cpu_seconds).sum()
    }

    /// Runs one round, and adds the processor time that the members and this process took for each operation.
    pub fn metered(&self, runtime: &Runtime, round: impl Future<Output = Result<Sample>>) -> Result<Sample> {
        metered(|| self.cpu_seconds(), runtime, round)
    }

    pub fn pid(&self, member: usize) -> u32 {
        self.members[member].pid()
    }

    pub fn pids(&self) -> impl Iterator<Item = u32> {
        self.members.iter().map(Process::pid)
    }

    /// Leaves out the pages of the program's file, which all members share and the kernel maps in large pieces.
    pub fn anonymous_mib(&self) -> Spread {
        self.pids().map(usage::anonymous_mib).collect()
    }

    pub fn resident_mib(&self) -> Spread {
        self.pids().map(usage::resident_mib).collect()
    }
}

pub(super) fn metered(
    server_seconds: impl Fn() -> f64,
    runtime: &Runtime,
    round: impl Future<Output = Result<Sample>>,
) -> Result<Sample> {
    let used = || [server_seconds(), usage::cpu_seconds(std::process::id())];
    let before = used();
    let sample = runtime.block_on(round)?;
    let after = used();
    let [cpu_us, client_cpu_us] =
        [0, 1].map(|at| (after[at] - before[at]) * 1e6 / sample.operations.max(1) as f64);
    Ok(Sample { cpu_us, client_cpu_us, ..sample })
}

/// Turns the history archive on for all keys, as a cluster has it for most.
async fn keep_history(endpoint: &str) -> Result<()> {
    let rules = vec![Rule { keep: Keep::Versions.into(), ..Rule::default() }];
    ArchiveClient::new(channel(endpoint, identity).await?)
        .configure(ConfigureRequest { rules, ..Default::default() })
        .await?;
    Ok(())
}

/// Bounded: whatever else listens there may take the question and never answer.
async fn leads(endpoint: &str) -> Result<bool> {
    let ask = async {
        let mut client = MaintenanceClient::new(channel(endpoint, identity).await?);
        client.status(StatusRequest {}).await.context("status")
    };
    let status = tokio::time::timeout(ANSWER_TIMEOUT, ask).await.context("no answer")??.into_inner();
    Ok(status.header.is_some_and(|header| header.member_id == status.leader && status.leader != 0))
}

async fn reads(endpoint: &str) -> Result<()> {
    let mut clients = Client::connect(endpoint, 1).await?;
    let get = RangeRequest { key: "list/".into(), serializable: true, ..RangeRequest::default() };
    let _: RangeResponse = clients[0].ask(wire::RANGE, &get).await?;
    Ok(())
}
