//! Floods every TCP port of `balsa up` with silent connections and with every gRPC method, without credentials and as a tenant.
//!
//! Meanwhile an administrator's writes succeed, each port takes new clients, and memory stays below a cap.
//! The ports are read from the kernel and the methods from the `.proto` files, so new ones are covered by themselves.

mod calls;
mod ports;

use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use balsa_client::{Client, ClientConfig};
use balsa_lab::Cluster;
use balsa_lab::usage::{forget_peak, peak_mib, resident_mib};
use balsa_lab::wait::timed;
use k8s_openapi::api::core::v1::ConfigMap;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio_util::sync::CancellationToken;

use super::clients::block_on;
use super::kubectl::kubectl;

/// More than any port takes from one address.
const SILENT_CONNECTIONS: usize = 1500;
/// How much each process may grow.
const GROWTH_CAP_MIB: f64 = 256.0;
/// Only an overloaded machine needs this long.
const PATIENCE: Duration = Duration::from_secs(30);
const WRITE_INTERVAL: Duration = Duration::from_millis(20);
const WRITE_AIM: Duration = Duration::from_millis(100);

pub fn floods_stop_nobody(cluster: &mut Cluster) -> Result<()> {
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?;
    let pids = cluster.pids()?;
    let ports = ports::listening(&pids)?;
    for expected in [2379, 2380, 6443, 10250] {
        ensure!(ports.iter().any(|address| address.port() == expected), "{expected} is not among {ports:?}");
    }
    let tenant = tenant_token(cluster)?;
    pids.into_iter().try_for_each(forget_peak)?;
    let before = pids.map(resident_mib);

    let (cluster_ref, done) = (&*cluster, CancellationToken::new());
    let slowest = cluster_ref.host().run_inside(|| {
        std::thread::scope(|scope| {
            let writer = scope.spawn(|| block_on(write_until(cluster_ref, &done)));
            let flooded = {
                let _ends_writer = done.drop_guard_ref();
                ports.iter().try_for_each(|port| {
                    flood(cluster_ref, *port, &tenant).with_context(|| format!("at {port}"))
                })
            };
            flooded.and(writer.join().expect("the writer does not panic"))
        })
    })??;

    timed("the administrator's slowest write", slowest, WRITE_AIM)?;
    ensure!(cluster.pids()? == pids, "the node agent was restarted");
    for (pid, before) in pids.into_iter().zip(before) {
        let peak = peak_mib(pid);
        eprintln!("memory of process {pid}: {before:.0} MiB, at most {peak:.0} MiB");
        ensure!(
            peak > 0.0 && peak - before < GROWTH_CAP_MIB,
            "memory went from {before:.0} to {peak:.0} MiB"
        );
    }
    kubectl(cluster, "delete namespace flood --wait=false").map(drop)
}

/// The tenant may edit one namespace.
fn tenant_token(cluster: &Cluster) -> Result<String> {
    kubectl(cluster, "create namespace flood")?;
    kubectl(cluster, "-n flood create configmap written")?;
    kubectl(cluster, "-n flood create serviceaccount tenant")?;
    kubectl(cluster, "-n flood create rolebinding tenant --clusterrole=edit --serviceaccount=flood:tenant")?;
    Ok(kubectl(cluster, "-n flood create token tenant")?.trim().to_owned())
}

fn flood(cluster: &Cluster, address: SocketAddr, tenant: &str) -> Result<()> {
    eprintln!("flooding {address}");
    let connect = |_| TcpStream::connect_timeout(&address, PATIENCE).context("open a silent connection");
    let silent = (0..SILENT_CONNECTIONS).map(connect).collect::<Result<Vec<_>>>()?;
    // A port that only queued the others would make this one wait for its deadline, which is 10 s or more.
    let mut oldest = &silent[0];
    oldest.set_read_timeout(Some(Duration::from_secs(8)))?;
    let closed = std::io::Read::read_to_end(&mut oldest, &mut Vec::new());
    ensure!(
        !closed.is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock),
        "the port has no limit per peer"
    );
    block_on(async {
        let _sessions = calls::silent_sessions(address).await?;
        let _stalled = (calls::walk(address, None).await?, calls::walk(address, Some(tenant)).await?);
        // A new client of the API server, whose request crosses the node's port.
        let asked =
            tokio::task::block_in_place(|| kubectl(cluster, "get --raw /api/v1/nodes/node-1/proxy/pods"));
        asked.map(drop)
    })
}

/// Returns the longest time that a write took.
async fn write_until(cluster: &Cluster, done: &CancellationToken) -> Result<Duration> {
    let client = Client::new(ClientConfig::from_kubeconfig(&cluster.kubeconfig(), "administrator")?)?;
    let mut object: ConfigMap = client.get("flood", "written").await?;
    let (mut slowest, mut pace) = (Duration::ZERO, tokio::time::interval(WRITE_INTERVAL));
    while let Some(tick) = done.run_until_cancelled(pace.tick()).await {
        object.data = Some([("tick".to_owned(), format!("{tick:?}"))].into());
        let began = Instant::now();
        object = tokio::time::timeout(PATIENCE, client.update(&object))
            .await?
            .context("the administrator's write")?;
        let took = began.elapsed();
        if took > WRITE_AIM {
            eprintln!("a write took {took:.0?}");
        }
        slowest = slowest.max(took);
    }
    Ok(slowest)
}
