//! Times changes of a Service's endpoints, from just before the request until a new connection arrives at a new endpoint.
//!
//! It adds a route, so it must run in a network namespace of the benchmark.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use balsa_lab::Process;
use balsa_lab::host::ip;
use futures::future::try_join_all;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::connection::{Access, Connection, Write};
use crate::servers::{Side, balsa};
use crate::spread::Spread;

const SERVICES: &str = "/api/v1/namespaces/default/services";
const SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
pub const ENDPOINTS_EACH: u32 = 5;
const WRITERS: u32 = 16;
const ROUNDS: u8 = 11;
/// No further round starts after this time.
const ROUNDS_TIME: Duration = Duration::from_secs(15);
/// Exceeds stock's `minSyncPeriod`, so that no change waits for that.
const QUIET: Duration = Duration::from_millis(1200);

/// A node agent without pods.
pub fn node_agent(mode: &str, dir: &Path) -> Result<Command> {
    let mut command = balsa("nodeagent")?;
    command.args(["--pod-network=false", "--register-node=false", "--proxy-mode", mode]);
    command.arg("--root-dir").arg(dir.join("node"));
    Ok(command)
}

pub struct Proxy(pub Process);

impl Proxy {
    pub fn start(mut command: Command, side: &Side, log: &Path) -> Result<Self> {
        command.arg("--kubeconfig").arg(side.kubeconfig("proxy", &["system:masters"])?);
        command.args(["--hostname-override=node-0", "--cluster-cidr=10.128.0.0/9"]).process_group(0);
        Process::start(&mut command, log).map(Self)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.0.stop().ok();
        // A busy kube-proxy may not stop, and leaves its nft or iptables-restore running.
        killpg(Pid::from_raw(self.0.pid().cast_signed()), Signal::SIGKILL).ok();
    }
}

pub struct Probe {
    access: Access,
    runtime: Runtime,
    /// Stands for all endpoints of the first Service.
    listener: TcpListener,
    patience: Duration,
}

impl Probe {
    pub fn create(access: &Access, services: u32, patience: Duration) -> Result<Self> {
        ip("route add local 10.250.0.0/16 dev lo")?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(try_join_all((0..WRITERS).map(|first| fill(access, first, services))))?;
        let listener = TcpListener::bind("0.0.0.0:8080")?;
        listener.set_nonblocking(true)?;
        Ok(Self { access: access.clone(), runtime, listener, patience })
    }

    pub fn seconds_until_first_rules(&self) -> Result<f64> {
        self.wait_for(0, Instant::now()).context("first rules")
    }

    pub fn changes_ms(&self) -> Result<Spread> {
        let (began, mut changes) = (Instant::now(), Spread::default());
        for round in (1..=ROUNDS).take_while(|_| began.elapsed() < ROUNDS_TIME) {
            sleep(QUIET);
            changes.add(self.wait_for(round, self.change(round)?).context("a change")? * 1e3);
        }
        Ok(changes)
    }

    /// Replaces the endpoints of the first Service, and changes their number. Returns when the request began.
    pub fn change(&self, round: u8) -> Result<Instant> {
        let slice =
            slice(0, Ipv4Addr::new(10, 250, round, 1).to_bits(), ENDPOINTS_EACH + u32::from(round % 2));
        self.runtime.block_on(async {
            let mut connection = Connection::open(&self.access).await?;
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
async fn fill(access: &Access, first: u32, services: u32) -> Result<()> {
    let mut connection = Connection::open(access).await?;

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
