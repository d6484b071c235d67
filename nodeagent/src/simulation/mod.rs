//! Simulated nodes: the agent's planner, status writer and heartbeat over a runtime that only keeps time.
//!
//! Each node has its own certificate, connection, watches and lease, so the control plane does the work that a real node causes.
//! Only Nodes with [`LABEL`] are taken over or deleted.

mod identity;
mod node;
mod object;
mod pod;
#[cfg(test)]
mod pod_test;
mod profile;
mod serve;
mod volumes;

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use balsa_client::{Client, ClientConfig, DeleteOptions};
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::api::core::v1::Node;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Preconditions;
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

pub use profile::Profile;

/// The label and the taint of a simulated node.
const LABEL: &str = "simulation.balsa.local/node";
/// So many nodes register, or are deleted, at once.
const PARALLEL_NODES: usize = 32;

pub struct Simulation {
    /// It must be allowed to create Nodes, and to approve the certificates of kubelets.
    pub admin: ClientConfig,
    pub count: u32,
    pub profile: Profile,
    /// Each node serves its metrics on a port of this address.
    pub address: IpAddr,
    pub is_tainted: bool,
    pub keeps_nodes: bool,
}

struct Fleet {
    simulation: Simulation,
    admin: Client,
    server: serve::Server,
    /// The names and uids of the Nodes.
    registered: Mutex<Vec<(String, Option<String>)>>,
    stop: CancellationToken,
}

/// `ready` fires when all nodes are registered and Ready.
pub fn run(
    simulation: Simulation,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) -> BoxFuture<'static, Result<()>> {
    Box::pin(async move {
        let Some(fleet) = shutdown.run_until_cancelled(Fleet::new(simulation)).await.transpose()? else {
            return Ok(());
        };
        // Registrations that are under way finish even after a failure, so that their Nodes are known.
        let failed = shutdown.child_token();
        let indexes = stream::iter(0..fleet.simulation.count).take_until(failed.cancelled());
        let starts = indexes
            .map(|index| fleet.start(index))
            .buffer_unordered(PARALLEL_NODES)
            .inspect_err(|_| failed.cancel());
        let started: Result<()> = starts.collect::<Vec<_>>().await.into_iter().collect();
        if !failed.is_cancelled() {
            ready.send(()).ok();
            shutdown.cancelled().await;
        }
        fleet.stop.cancel();
        started.and(fleet.delete_nodes().await)
    })
}

impl Fleet {
    async fn new(simulation: Simulation) -> Result<Arc<Self>> {
        let (Simulation { count, profile, address, .. }, admin) =
            (&simulation, Client::new(simulation.admin.clone())?);
        profile.check(*count)?;
        ensure!(!address.is_unspecified(), "give an address at which the API server reaches this machine");
        let pem = identity::issue(&admin, &profile.node(0).name, &[address.to_string()]).await?;
        let server = serve::Server::new(&pem, &simulation.admin.ca_pem)?;
        Ok(Arc::new(Self {
            simulation,
            admin,
            server,
            registered: Mutex::default(),
            stop: CancellationToken::new(),
        }))
    }

    async fn start(self: &Arc<Self>, index: u32) -> Result<()> {
        let (place, address) = (self.simulation.profile.node(index), self.simulation.address);
        let listener = TcpListener::bind((address, 0)).await.with_context(|| {
            format!("open a port on {address} for {}; each node needs two open files (ulimit -n) and two local ports \
                 (net.ipv4.ip_local_port_range)", place.name)
        })?;
        let wanted = object::node(&place, listener.local_addr()?, self.simulation.is_tainted);
        let found = object::register(&self.admin, &wanted)
            .await
            .with_context(|| format!("register {}", place.name))?;
        self.registered.lock().push((place.name.clone(), found.metadata.uid));
        let client = identity::client(&self.admin, &self.simulation.admin, &place.name).await?;
        let addresses = place.addresses.map(Ipv4Addr::from_bits).collect();
        balsa_base::task::spawn(self.stop.clone().run_until_cancelled_owned(node::run(
            self.clone(),
            place.name,
            addresses,
            client,
            listener,
        )));
        Ok(())
    }

    async fn delete_nodes(&self) -> Result<()> {
        let nodes = if self.simulation.keeps_nodes { Vec::new() } else { self.registered.lock().clone() };
        let delete = |(name, uid): (String, _)| async move {
            let options = DeleteOptions {
                preconditions: Some(Preconditions { uid, resource_version: None }),
                ..DeleteOptions::default()
            };
            match self.admin.delete::<Node>("", &name, &options).await {
                Err(error) if error.is_not_found() || error.is_conflict() => Ok(()),
                deleted => deleted.with_context(|| {
                    format!("nodes remain; remove them with kubectl delete nodes -l {LABEL}")
                }),
            }
        };
        stream::iter(nodes).map(delete).buffer_unordered(PARALLEL_NODES).try_collect().await
    }
}
