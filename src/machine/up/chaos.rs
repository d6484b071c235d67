//! Runs the controller and the executors of chaos experiments, if the cluster has `--enable-chaos`.

mod machine;
mod site;

use anyhow::Result;
use balsa_base::client_faults::ClientFaults;
use balsa_client::{Client, ClientConfig};
use balsa_experiments::{controller, executor};
use balsa_nodeagent::config::RuntimeChoice;
use futures::FutureExt;

use super::flags;
use crate::cluster::duty::DutyContext;
use crate::cluster::machines::Records;
use crate::cluster::machines::leaves::CHAOS;
use crate::cluster::settings::Settings;
use crate::host::retry::until_done;

pub async fn controller_duty(DutyContext { settings, mut is_up, .. }: DutyContext) -> Result<()> {
    let identity = &settings.state.identity;
    if settings.state.cluster.has_chaos
        && identity.role.is_control_plane()
        && is_up.wait_for(|is_up| *is_up).await.is_ok()
    {
        let client = client(&settings)?;
        until_done("the chaos API", || controller::install(&client)).await;
        let site = site::Site { records: Records { api: client.clone() }, settings: settings.clone() };
        controller::run(client, identity.name.clone(), Box::new(site)).await;
    }
    Ok(())
}

/// It first undoes the faults of an earlier life, also if chaos is off now or the control plane is down.
pub async fn executor_duty(context: DutyContext) -> Result<()> {
    let (settings, cluster) = (&context.settings, &context.settings.state.cluster);
    let jobs_dir = settings.layout.faults_dir();
    context.set_problem(
        "chaos",
        executor::recover(&jobs_dir).await.err().map(|error| format!("a chaos fault may remain: {error:#}")),
    );
    if !cluster.has_chaos {
        return Ok(());
    }
    let arena = executor::Arena::Machine(machine::describe(settings.clone()));
    let machine = executor::run(executor::Config {
        client: context.service.clone(),
        name: settings.state.identity.name.clone(),
        arena,
    });
    tokio::try_join!(machine.map(Ok), strike_pods(settings)).map(drop)
}

async fn strike_pods(settings: &Settings) -> Result<()> {
    let (cluster, jobs_dir) = (&settings.state.cluster, settings.layout.faults_dir());
    if !settings.state.identity.role.has_node() {
        return Ok(());
    }
    let agent = flags::nodeagent(settings)?;
    let Some(client) = agent.client else { return Ok(()) };
    let runtime_socket = match agent.runtime {
        RuntimeChoice::Endpoint(socket) => socket,
        RuntimeChoice::Supervised(containerd) => containerd.socket(),
    };
    let cluster_dns = agent.cluster_dns.first().copied().unwrap_or(cluster.dns_address());
    let pods = executor::Pods { runtime_socket, jobs_dir, cluster_dns, cluster_domain: agent.cluster_domain };
    executor::run(executor::Config {
        client: Client::new(client)?,
        name: agent.node_name,
        arena: executor::Arena::Pods(pods),
    })
    .await;
    Ok(())
}

/// Runs in the process of the API server.
pub async fn strike_clients(settings: &Settings, faults: Option<ClientFaults>) -> Result<()> {
    if let Some(faults) = faults {
        executor::run(executor::Config {
            client: client(settings)?,
            name: settings.state.identity.name.clone(),
            arena: executor::Arena::Clients(faults),
        })
        .await;
    }
    Ok(())
}

fn client(settings: &Settings) -> Result<Client> {
    Ok(Client::new(ClientConfig::from_kubeconfig(
        &settings.layout.component_kubeconfig(CHAOS),
        "balsa-chaos",
    )?)?)
}
