//! `balsa simulate-nodes` adds simulated nodes to any cluster.

use std::net::IpAddr;
use std::path::PathBuf;

use anyhow::{Context, Result};
use balsa_client::ClientConfig;
use balsa_nodeagent::simulation::{self, Profile, Simulation};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

#[derive(clap::Args)]
#[group(id = "SimulateArgs")]
pub struct Args {
    /// Number of nodes
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    count: u32,
    /// YAML file with the nodes' sizes and zones, and with delays and failure rates
    #[arg(long, value_name = "FILE", alias = "node-profile")]
    profile: Option<PathBuf>,
    /// An administrator's kubeconfig, with a certificate or a token. Default: ~/.kube/config
    #[arg(long, env = "KUBECONFIG", value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// Address of this machine at which the cluster reads the nodes' metrics
    #[arg(long, default_value = "127.0.0.1")]
    address: IpAddr,
    /// Leave out the taint, so that any pod may be scheduled to these nodes, where it does not really run
    #[arg(long)]
    no_taint: bool,
    /// Do not delete the Nodes at the end. The next start takes them over, with their pods
    #[arg(long)]
    keep: bool,
}

pub async fn run(Args { count, profile, kubeconfig, address, no_taint, keep }: Args) -> Result<()> {
    let (shutdown, (ready, is_ready)) = (CancellationToken::new(), oneshot::channel());
    crate::cli::logging::init_for_people("warn");
    crate::host::shutdown::on_signal(&shutdown)?;
    let kubeconfig = kubeconfig
        .or_else(|| Some(std::env::home_dir()?.join(".kube/config")))
        .context("give --kubeconfig")?;
    let admin = ClientConfig::from_kubeconfig(&kubeconfig, "balsa-simulate-nodes")?;
    let simulation = Simulation {
        admin,
        count,
        profile: Profile::read(profile.as_deref()).await?,
        address,
        is_tainted: !no_taint,
        keeps_nodes: keep,
    };
    let announce = async {
        is_ready.await.map(|()| {
            println!(
                "{count} simulated nodes are Ready; Ctrl-C {} them",
                if keep { "stops" } else { "deletes" }
            )
        })
    };
    tokio::join!(simulation::run(simulation, ready, shutdown), announce).0
}
