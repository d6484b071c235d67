//! What a node does for services: the proxy, cluster DNS and the pod network, started together.
//!
//! They share three reflectors (services, endpoint slices, nodes) on the node's one client. What the host lacks
//! is said at once by [`start`]; after that each part is a task that ends with `shutdown` and leaves its kernel
//! state in place, so that services keep working while the agent restarts.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use balsa_client::Client;
use ipnet::IpNet;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::error;

use crate::announce::{self, Contact};
use crate::config::Config;
use crate::dns::{self, DnsConfig, Upstreams, Zone};
use crate::dual_stack::PerFamily;
use crate::network::{self, NetworkConfig};
use crate::policy::{self, Enforcer, Policies};
use crate::proxy::{self, Feed, NodeView, Proxy, ProxyMode};

const DNS_PORT: u16 = 53;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// nftables, iptables, ipvs, or none where another proxy runs; auto is the mode in --config, or else nftables
    #[arg(long, default_value = "auto", value_name = "MODE")]
    pub proxy_mode: ProxyMode,
    #[command(flatten)]
    pub proxy: proxy::ProxySettings,
    /// Range of all pods, one per family; other sources are masqueraded on their way to a ClusterIP
    #[arg(long, value_name = "CIDR[,CIDR]")]
    pub cluster_cidr: Option<PerFamily<IpNet>>,
    /// Answer DNS on the first IPv4 address of --cluster-dns, or else on its first IPv6 address
    #[arg(long, default_value_t = true, action = clap::ArgAction::Set, num_args = 0..=1, default_missing_value = "true")]
    pub serve_dns: bool,
    /// Enforce NetworkPolicy; by default only with Balsa's own pod network
    #[arg(long, num_args = 0..=1, default_missing_value = "true")]
    pub network_policy: Option<bool>,
    /// False where the pod network is not the agent's own; `into_config` derives it from `--pod-network`.
    #[arg(skip = true)]
    pub pod_network: bool,
    /// How pods reach those of other nodes
    #[arg(long = "pod-network", value_name = "KIND", default_value_t, num_args = 0..=1, default_missing_value = "auto")]
    pub pod_network_kind: network::Mode,
    /// Folders of CNI plugins; by default /usr/lib/cni or /opt/cni/bin, and both for an external network
    #[arg(long, value_name = "DIRS", value_delimiter = ',')]
    pub cni_bin_dir: Vec<PathBuf>,
    /// Folder of CNI configuration; by default /etc/cni/net.d, but a private one if network and containerd are ours
    #[arg(long, value_name = "DIR")]
    pub cni_conf_dir: Option<PathBuf>,
}

impl Args {
    pub(crate) fn network_mode(&self) -> network::Mode {
        if self.pod_network_kind.is_own() && !self.pod_network {
            network::Mode::Off
        } else {
            self.pod_network_kind
        }
    }

    /// The ranges of `--cluster-cidr`: none, one, or one per family with the primary one first.
    pub fn cluster_ranges(&self) -> Vec<IpNet> {
        self.cluster_cidr.into_iter().flat_map(PerFamily::iter).map(|range| range.trunc()).collect()
    }
}

impl Default for Args {
    fn default() -> Self {
        Self {
            proxy_mode: ProxyMode::Auto,
            proxy: proxy::ProxySettings::default(),
            cluster_cidr: None,
            serve_dns: true,
            network_policy: None,
            pod_network: true,
            pod_network_kind: network::Mode::Auto,
            cni_bin_dir: Vec::new(),
            cni_conf_dir: None,
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the service proxy cannot start")]
    Proxy(#[from] proxy::Error),
    #[error("the kubeconfig of the service proxy cannot be used")]
    Client(#[from] balsa_client::Error),
    #[error("cluster DNS cannot start")]
    Dns(#[from] dns::Error),
    #[error("the pod network cannot start")]
    Network(#[from] network::Error),
}

/// Starts to enforce NetworkPolicy, or removes the rules of an earlier start.
pub(crate) async fn start_policies(
    config: &Config,
    client: &Client,
    tasks: &TaskTracker,
    shutdown: &CancellationToken,
) -> Policies {
    if !config.services.network_policy.unwrap_or(config.services.pod_network) {
        if let Err(error) = policy::remove().await {
            error!(%error, "the rules of network policies were not removed");
        }
        return Policies::default();
    }
    let dns = dns_address(config).into_iter().collect();
    let (enforcer, policies) = Enforcer::new(client.clone(), config.node_name.clone(), dns);
    tasks.spawn(shutdown.clone().run_until_cancelled_owned(enforcer.run()));
    policies
}

/// Returns when everything that is asked for is running.
pub async fn start(
    config: &Config,
    client: &Client,
    tasks: &TaskTracker,
    shutdown: &CancellationToken,
) -> Result<(), Error> {
    let own = config.proxy_client.clone().map(Client::new).transpose()?;
    let mut feed = Feed::new(own.as_ref().unwrap_or(client));
    let proxy = match config.services.proxy_mode {
        ProxyMode::None => {
            if let Err(error) = proxy::remove().await {
                error!(%error, "the service rules of an earlier start were not removed");
            }
            None
        }
        mode => Some(Proxy::open_in(mode, &config.services.proxy, node_view(config), &mut feed).await?),
    };
    let dns = match dns_address(config) {
        Some(address) => Some(bind_dns(config, address, &mut feed).await?),
        None => None,
    };
    network::start(network_config(config), client, tasks, shutdown).await?;
    if proxy.is_some() || dns.is_some() {
        tasks.spawn(feed.services.run(shutdown.clone()));
        tasks.spawn(feed.slices.run(shutdown.clone()));
    }
    if let Some(proxy) = proxy {
        let contact = Contact::new(client.clone(), config.node_name.clone());
        tasks.spawn(announce::run(proxy.balanced(), contact, shutdown.clone()));
        tasks.spawn(proxy::serve_health_ports(proxy.balanced()));
        tasks.spawn(proxy.run(shutdown.clone()));
    }
    if let Some(dns) = dns {
        let shutdown = shutdown.clone();
        tasks.spawn(async move {
            if let Err(stopped) = dns.run(shutdown).await {
                error!(error = &stopped as &dyn std::error::Error, "cluster DNS ended");
            }
        });
    }
    Ok(())
}

/// Where this node answers DNS, if it does.
fn dns_address(config: &Config) -> Option<IpAddr> {
    config.cluster_dns.iter().copied().min_by_key(IpAddr::is_ipv6).filter(|_| config.services.serve_dns)
}

async fn bind_dns(config: &Config, address: IpAddr, feed: &mut Feed) -> Result<dns::Server, Error> {
    network::ensure_local_address(address).await?;
    let zone = Zone {
        domain: config.cluster_domain.clone(),
        address,
        services: feed.services.store().into(),
        slices: feed.slices.store().into(),
    };
    let upstreams = Upstreams::from_resolv_conf(config.resolv_conf.clone(), vec![address]);
    let listen = SocketAddr::from((address, DNS_PORT));
    Ok(dns::Server::bind(DnsConfig { listen }, zone, upstreams).await?)
}

fn node_view(config: &Config) -> NodeView {
    NodeView {
        name: config.node_name.clone(),
        zone: None,
        addresses: config.node_ips.clone(),
        cluster_ranges: config.services.cluster_ranges(),
        own_service_addresses: dns_address(config).into_iter().collect(),
    }
}

pub(crate) fn network_config(config: &Config) -> NetworkConfig {
    let folders = network::cni::folders::Folders::of(config);
    NetworkConfig {
        node_name: config.node_name.clone(),
        mode: config.services.network_mode(),
        cni_config_directory: folders.conf_dir,
        cni_state_directory: folders.state_dir,
        wireguard_key_file: config.root_dir.join("wireguard.key"),
        cluster_ranges: config.services.cluster_ranges(),
        dns_address: dns_address(config),
    }
}
