//! Runs the controller and the node side of chaos experiments, if the cluster has `--enable-chaos`.

use anyhow::Result;
use balsa_client::{Client, ClientConfig};
use balsa_experiments::{controller, executor};
use balsa_faults::client::ClientFaults;
use balsa_nodeagent::config::RuntimeChoice;

use super::flags;
use crate::duty::DutyContext;
use crate::machine::Records;
use crate::machine::leaves::CHAOS;
use crate::retry::until_done;
use crate::settings::Settings;

pub async fn controller_duty(DutyContext { settings, mut is_up, .. }: DutyContext) -> Result<()> {
    let identity = &settings.state.identity;
    if settings.state.cluster.has_chaos
        && identity.role.is_control_plane()
        && is_up.wait_for(|is_up| *is_up).await.is_ok()
    {
        let client = client(&settings)?;
        until_done("the chaos API", || controller::install(&client)).await;
        let api = client.clone();
        controller::run(
            client,
            identity.name.clone(),
            Box::new(move || Box::pin(control_planes(api.clone()))),
        )
        .await;
    }
    Ok(())
}

/// It first undoes the faults of an earlier life, also if chaos is off now or the control plane is down.
pub async fn node_duty(context: DutyContext) -> Result<()> {
    let (settings, cluster) = (&context.settings, &context.settings.state.cluster);
    let jobs_dir = settings.layout.faults_dir();
    context.set_problem(
        "chaos",
        executor::recover(&jobs_dir).await.err().map(|error| format!("a chaos fault may remain: {error:#}")),
    );
    if !cluster.has_chaos || !settings.state.identity.role.has_node() {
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

async fn control_planes(api: Client) -> Result<Vec<String>> {
    let machines = Records { api }.list().await?.into_iter().map(|record| record.identity);
    Ok(machines.filter(|machine| machine.role.is_control_plane()).map(|machine| machine.name).collect())
}
