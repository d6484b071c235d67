//! Compares the service proxy with kube-proxy on a host with many Services.
//!
//! A change counts from just before its request to the API server until a new connection arrives at a new endpoint.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use balsa_lab::host::ip;
use balsa_lab::{Host, Process, usage};
use futures::future::try_join_all;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::connection::{Connection, Write};
use crate::servers::{Program, Side, balsa, given_or_built};
use crate::spread::Spread;

const SERVICES: &str = "/api/v1/namespaces/default/services";
const SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
const ENDPOINTS_EACH: u32 = 5;
const WRITERS: u32 = 16;
const ROUNDS: u8 = 11;
/// No further round starts after this time.
const ROUNDS_TIME: Duration = Duration::from_secs(15);
/// Exceeds stock's `minSyncPeriod`, so that no change waits for that.
const QUIET: Duration = Duration::from_millis(1200);

#[derive(clap::Parser)]
pub struct Options {
    /// Number of Services, each with five endpoints
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=50_000))]
    services: u32,
    /// The kube-proxy to compare with [default: built with Go]
    #[arg(long)]
    stock: Option<PathBuf>,
    /// Proxy modes of the node agent to measure
    #[arg(long, default_value = "nftables", value_delimiter = ',')]
    modes: Vec<String>,
    /// Modes of kube-proxy to measure; give no value to skip kube-proxy
    #[arg(long, default_value = "nftables,iptables", value_delimiter = ',', num_args = 0..)]
    stock_modes: Vec<String>,
    /// Seconds to wait for a proxy to install its first rules
    #[arg(long, default_value_t = 70)]
    patience: u64,
}

struct Bench {
    side: Side,
    runtime: Runtime,
    /// Stands for all endpoints of the first Service.
    listener: TcpListener,
    patience: Duration,
}

pub fn run(options: &Options) -> Result<()> {
    let dir = tempfile::Builder::new().prefix("balsa-").tempdir_in("/tmp")?;
    let mut proxies = Vec::new();
    for mode in &options.modes {
        let mut command = balsa("nodeagent")?;
        command.args(["--pod-network=false", "--register-node=false", "--proxy-mode", mode]);
        command.arg("--root-dir").arg(dir.path().join("node"));
        proxies.push((format!("balsa nodeagent, {mode}"), command));
    }
    for mode in &options.stock_modes {
        let mut command = Command::new(given_or_built(&options.stock, "kube-proxy")?);
        // The size of the conntrack table belongs to the whole machine.
        command.args(["--conntrack-max-per-core=0", "--oom-score-adj=0", "--proxy-mode", mode]);
        proxies.push((format!("kube-proxy, {mode}"), command));
    }
    let (services, endpoints) = (options.services, options.services * ENDPOINTS_EACH);
    println!("Machine: {}. {services} Services, {endpoints} endpoints.\n", usage::describe());
    println!(
        "| proxy | start to rules in force, s | one change, ms | resident MiB | of it anonymous |\n|---|---|---|---|---|"
    );
    let host = Host::create()?;
    host.run_inside(|| {
        let bench = Bench::start(options, dir.path())?;
        proxies.into_iter().try_for_each(|(name, command)| bench.turn(&name, command, dir.path()))
    })?
}

impl Bench {
    fn start(options: &Options, dir: &Path) -> Result<Self> {
        ip("route add local 10.250.0.0/16 dev lo")?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let side = Side::start(Program::Balsa, dir, &runtime)?;
        runtime.block_on(try_join_all((0..WRITERS).map(|first| fill(&side, first, options.services))))?;
        let listener = TcpListener::bind("0.0.0.0:8080")?;
        listener.set_nonblocking(true)?;
        Ok(Self { side, runtime, listener, patience: Duration::from_secs(options.patience) })
    }

    fn turn(&self, name: &str, mut command: Command, dir: &Path) -> Result<()> {
        ensure!(Command::new("nft").args(["flush", "ruleset"]).status()?.success(), "the last rules stay");
        self.change(0)?;
        command.arg("--kubeconfig").arg(self.side.kubeconfig("proxy", &["system:masters"])?);
        command.args(["--hostname-override=node-0", "--cluster-cidr=10.128.0.0/9"]).process_group(0);
        let mut process = Process::start(&mut command, &dir.join(format!("{name}.log")))?;
        match self.measure(process.pid()) {
            Ok(cells) => println!("| {name} | {cells} |"),
            Err(error) => {
                println!("| {name} | {error:#} | | {:.0} | |", usage::resident_mib(process.pid()));
                eprintln!("{}", process.log_tail(3));
            }
        }
        process.stop().ok();
        // A busy kube-proxy may not stop, and leaves its nft or iptables-restore running.
        killpg(Pid::from_raw(process.pid().cast_signed()), Signal::SIGKILL).ok();
        Ok(())
    }

    fn measure(&self, pid: u32) -> Result<String> {
        let start = self.wait_for(0, Instant::now()).context("first rules")?;
        let (began, mut changes) = (Instant::now(), Spread::default());
        for round in (1..=ROUNDS).take_while(|_| began.elapsed() < ROUNDS_TIME) {
            sleep(QUIET);
            changes.add(self.wait_for(round, self.change(round)?).context("a change")? * 1e3);
        }
        Ok(format!(
            "{start:.1} | {changes} | {:.0} | {:.0}",
            usage::resident_mib(pid),
            usage::anonymous_mib(pid)
        ))
    }

    /// Replaces the endpoints of the first Service, and changes their number. Returns when the request began.
    fn change(&self, round: u8) -> Result<Instant> {
        let slice =
            slice(0, Ipv4Addr::new(10, 250, round, 1).to_bits(), ENDPOINTS_EACH + u32::from(round % 2));
        self.runtime.block_on(async {
            let mut connection = Connection::open(&self.side.access).await?;
            let began = Instant::now();
            Write::patch(format!("{SLICES}/service-0"), &slice).send(&mut connection).await.map(|()| began)
        })
    }

    /// Returns the seconds from `began` until a connection arrives at an endpoint of this round.
    fn wait_for(&self, round: u8, began: Instant) -> Result<f64> {
        while began.elapsed() < self.patience {
            TcpStream::connect_timeout(&(cluster_ip(0), 80).into(), Duration::from_millis(20)).ok();
            while let Ok((stream, _)) = self.listener.accept() {
                if matches!(stream.local_addr()?, SocketAddr::V4(reached) if reached.ip().octets()[2] == round)
                {
                    return Ok(began.elapsed().as_secs_f64());
                }
            }
            sleep(Duration::from_millis(1).max(began.elapsed() / 100));
        }
        bail!("not in {:?}", self.patience)
    }
}

/// Creates one writer's share of the objects.
async fn fill(side: &Side, first: u32, services: u32) -> Result<()> {
    let mut connection = Connection::open(&side.access).await?;
    if first == 0 {
        let status = json!({"addresses": [{"type": "InternalIP", "address": Host::ADDRESS}]});
        let node =
            json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node-0"}, "status": status});
        Write::create("/api/v1/nodes", &node).send(&mut connection).await?;
    }
    for number in (first..services).step_by(WRITERS as usize) {
        let service = json!({
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": format!("service-{number}")},
            "spec": {"clusterIP": cluster_ip(number), "ports": [{"name": "http", "port": 80}]},
        });
        Write::create(SERVICES, &service).send(&mut connection).await?;
        let pods = Ipv4Addr::new(10, 128, 0, 1).to_bits() + number * ENDPOINTS_EACH;
        Write::create(SLICES, &slice(number, pods, ENDPOINTS_EACH)).send(&mut connection).await?;
    }
    Ok(())
}

fn cluster_ip(number: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(Ipv4Addr::new(10, 96, 1, 1).to_bits() + number)
}

fn slice(number: u32, first_address: u32, count: u32) -> Value {
    let name = format!("service-{number}");
    let endpoint = |bits: u32| {
        json!({
            "addresses": [Ipv4Addr::from_bits(bits)], "nodeName": format!("node-{}", bits % 500),
            "conditions": {"ready": true, "serving": true, "terminating": false},
            "targetRef": {"kind": "Pod", "namespace": "default", "name": format!("{name}-{bits}")},
        })
    };
    json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}},
        "ports": [{"name": "http", "port": 8080}],
        "endpoints": (first_address..first_address + count).map(endpoint).collect::<Vec<_>>(),
    })
}
