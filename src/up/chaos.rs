//! Runs the controller and the node side of chaos experiments, if the cluster has `--enable-chaos`.

use anyhow::Result;
use balsa_client::{Client, ClientConfig};
use balsa_experiments::{controller, node};
use balsa_nodeagent::config::RuntimeChoice;

use super::flags;
use crate::duty::DutyContext;
use crate::machine::leaves::CHAOS;
use crate::retry::until_done;

pub async fn controller_duty(DutyContext { settings, mut is_up, .. }: DutyContext) -> Result<()> {
    let (identity, layout) = (&settings.state.identity, &settings.layout);
    if settings.state.cluster.has_chaos
        && identity.role.is_control_plane()
        && is_up.wait_for(|is_up| *is_up).await.is_ok()
    {
        let client =
            Client::new(ClientConfig::from_kubeconfig(&layout.component_kubeconfig(CHAOS), "balsa-chaos")?)?;
        until_done("the chaos API", || controller::install(&client)).await;
        controller::run(client, identity.name.clone()).await;
    }
    Ok(())
}

/// It first undoes the faults of an earlier life, also if chaos is off now or the control plane is down.
pub async fn node_duty(context: DutyContext) -> Result<()> {
    let (settings, cluster) = (&context.settings, &context.settings.state.cluster);
    let jobs_dir = settings.layout.faults_dir();
    context.set_problem(
        "chaos",
        node::recover(&jobs_dir).await.err().map(|error| format!("a chaos fault may remain: {error:#}")),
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
    node::run(node::Config {
        client: Client::new(client)?,
        node_name: agent.node_name,
        runtime_socket,
        jobs_dir,
        cluster_dns,
        cluster_domain: agent.cluster_domain,
    })
    .await;
    Ok(())
}
