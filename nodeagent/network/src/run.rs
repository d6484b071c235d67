//! Starts the service proxy, cluster DNS, the pod network and NetworkPolicy enforcement.
//!
//! They share three reflectors (services, endpoint slices, nodes) on the node's one client. What the host lacks
//! is said at once by [`start`]; after that each part is a task that ends with `shutdown` and leaves its kernel
//! state in place, so that services keep working while the agent restarts.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use balsa_base::task::SpawnBoxed;
use balsa_client::{Client, ClientConfig, Reflector, Scope, Store};
use futures::future::BoxFuture;
use k8s_openapi::api::core::v1::Node;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::{error, warn};

use crate::announce::{self, Contact};
use crate::args::Args;
use crate::dns::{self, Resolver, Upstreams, Zone};
use crate::pod_network::cni::folders::Folders;
use crate::pod_network::{self, NetworkConfig};
use crate::policy::{self, Enforcer, Policies};
use crate::proxy::{self, Balanced, DNS_PORT, DnsRedirect, Feed, Host, NodeView, Proxy, ProxyMode};

pub struct Config {
    pub args: Args,
    pub node_name: String,
    pub node_ips: Vec<IpAddr>,
    pub cluster_dns: Vec<IpAddr>,
    pub cluster_domain: String,
    pub resolv_conf: PathBuf,
    pub cni: Folders,
    pub wireguard_key_file: PathBuf,
    /// `None`: the proxy uses the node's client.
    pub proxy_client: Option<ClientConfig>,
}

/// The settings that only a `KubeProxyConfiguration` has.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// `iptables.localhostNodePorts: false`, which holds in every mode.
    pub closes_localhost: bool,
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
    Network(#[from] pod_network::Error),
}

/// Returns when the enabled components run, with the proxy's state if it is one of them.
/// The futures of this file are boxed so that this crate compiles them, and not the caller.
#[inline(never)]
pub fn start<'a>(
    config: &'a Config,
    client: &'a Client,
    tasks: &'a TaskTracker,
    shutdown: &'a CancellationToken,
) -> BoxFuture<'a, Result<Option<watch::Receiver<Balanced>>, Error>> {
    start_with(config, Options::default(), client, tasks, shutdown)
}

/// [`start`] with all settings.
#[doc(hidden)]
#[inline(never)]
pub fn start_with<'a>(
    config: &'a Config,
    options: Options,
    client: &'a Client,
    tasks: &'a TaskTracker,
    shutdown: &'a CancellationToken,
) -> BoxFuture<'a, Result<Option<watch::Receiver<Balanced>>, Error>> {
    Box::pin(start_enabled(config, options, client, tasks, shutdown))
}

/// Starts to enforce NetworkPolicy, or removes the rules of an earlier start.
#[inline(never)]
pub fn start_policies<'a>(
    config: &'a Config,
    client: &'a Client,
    tasks: &'a TaskTracker,
    shutdown: &'a CancellationToken,
) -> BoxFuture<'a, Policies> {
    Box::pin(async move {
        if !config.args.network_policy.unwrap_or(config.args.pod_network) {
            if let Err(error) = policy::remove().await {
                error!(%error, "the rules of network policies were not removed");
            }
            return Policies::default();
        }
        let dns = dns_address(config).into_iter().collect();
        let (enforcer, policies) = Enforcer::new(client.clone(), config.node_name.clone(), dns);
        tasks.spawn_boxed(shutdown.clone().run_until_cancelled_owned(enforcer.run()));
        policies
    })
}

/// Removes all links, routes and rules of this crate from the machine. Failures are logged.
#[inline(never)]
pub fn remove(config: &Config) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        if let Err(error) = pod_network::remove(&network_config(config)).await {
            warn!(error = &error as &dyn std::error::Error, "the pod network was not removed whole");
        }
        if let Err(error) = crate::firewall::remove().await {
            warn!(%error, "the host's firewall still has rules for pods");
        }
        if let Err(error) = proxy::remove().await {
            warn!(error = &error as &dyn std::error::Error, "the service rules were not removed");
        }
        if let Err(error) = policy::remove().await {
            warn!(%error, "the rules of network policies were not removed");
        }
        if let Err(error) = announce::remove().await {
            warn!(%error, "the rules that spread load balancer traffic were not removed");
        }
    })
}

async fn start_enabled(
    config: &Config,
    options: Options,
    client: &Client,
    tasks: &TaskTracker,
    shutdown: &CancellationToken,
) -> Result<Option<watch::Receiver<Balanced>>, Error> {
    let own = config.proxy_client.clone().map(Client::for_node).transpose()?;
    let proxy_client = own.as_ref().unwrap_or(client);
    let mut feed = Feed::new(proxy_client);
    let has_own_network = config.args.network_mode().is_own();
    let mut nodes = if has_own_network {
        Reflector::<Node>::new(client.clone(), Scope::default())
    } else {
        Reflector::<Node>::new(proxy_client.clone(), Scope::default()).trim(dns::trim_node)
    };
    let dns = match dns_address(config) {
        Some(address) => Some(bind_dns(config, address, client, &mut feed, nodes.store()).await?),
        None => None,
    };
    let proxy = match config.args.proxy_mode {
        ProxyMode::None => {
            if let Err(error) = proxy::remove().await {
                error!(%error, "the service rules of an earlier start were not removed");
            }
            let withdrawal = proxy::withdraw_balancer_report(client.clone(), config.node_name.clone());
            tasks.spawn_boxed(shutdown.clone().run_until_cancelled_owned(withdrawal));
            None
        }
        mode => {
            let host = Host {
                node_client: client.clone(),
                dns_redirect: dns.as_ref().and_then(|dns| dns.redirect),
                has_localhost_node_ports: !options.closes_localhost,
            };
            Some(Proxy::open_in(mode, &config.args.proxy, node_view(config), host, &mut feed).await?)
        }
    };
    pod_network::start(network_config(config), client, &mut nodes, tasks, shutdown).await?;
    if has_own_network || dns.is_some() {
        tasks.spawn(nodes.run(shutdown.clone()));
    }
    if proxy.is_some() || dns.is_some() {
        tasks.spawn(feed.services.run(shutdown.clone()));
        tasks.spawn(feed.slices.run(shutdown.clone()));
    }
    let balanced = proxy.as_ref().map(Proxy::balanced);
    if let Some(proxy) = proxy {
        let contact = Contact::new(client.clone(), config.node_name.clone());
        tasks.spawn_boxed(announce::run(proxy.balanced(), contact, shutdown.clone()));
        tasks.spawn_boxed(proxy::serve_health_ports(proxy.balanced()));
        tasks.spawn_boxed(proxy.run(shutdown.clone()));
    }
    if let Some(dns) = dns {
        tasks.spawn_boxed(shutdown.clone().run_until_cancelled_owned(dns.custom.run()));
        let shutdown = shutdown.clone();
        tasks.spawn_boxed(async move {
            if let Err(stopped) = dns.server.run(shutdown).await {
                error!(error = &stopped as &dyn std::error::Error, "cluster DNS ended");
            }
        });
    }
    Ok(balanced)
}

/// Where this node answers DNS, if it does.
fn dns_address(config: &Config) -> Option<IpAddr> {
    config.cluster_dns.iter().copied().min_by_key(IpAddr::is_ipv6).filter(|_| config.args.serve_dns)
}

/// Cluster DNS that is bound, but not yet serving.
struct BoundDns {
    server: dns::Server,
    custom: dns::Follower,
    /// The redirect that the proxy must install, unless the server listens on port 53.
    redirect: Option<DnsRedirect>,
}

async fn bind_dns(
    config: &Config,
    address: IpAddr,
    client: &Client,
    feed: &mut Feed,
    nodes: Store<Node>,
) -> Result<BoundDns, Error> {
    pod_network::ensure_local_address(address).await?;
    let zone = Zone {
        domain: config.cluster_domain.clone(),
        address,
        services: feed.services.store().into(),
        slices: feed.slices.store().into(),
    };
    let upstreams = Upstreams::from_resolv_conf(config.resolv_conf.clone(), vec![address]);
    let custom = dns::Follower::new(client.clone(), dns::Cluster { domain: zone.domain.clone(), address });
    let resolver = Arc::new(Resolver::new(zone, upstreams, nodes, custom.rules()));
    if config.args.proxy_mode != ProxyMode::None {
        let redirect = DnsRedirect(address);
        match dns::Server::bind_resolver(redirect.listener(), resolver.clone()).await {
            Ok(server) => return Ok(BoundDns { server, custom, redirect: Some(redirect) }),
            Err(error) => warn!(
                error = &error as &dyn std::error::Error,
                "cluster DNS takes port 53 instead, which no other server or host port may then use"
            ),
        }
    }
    let server = dns::Server::bind_resolver(SocketAddr::new(address, DNS_PORT), resolver).await?;
    Ok(BoundDns { server, custom, redirect: None })
}

fn node_view(config: &Config) -> NodeView {
    NodeView {
        name: config.node_name.clone(),
        zone: None,
        addresses: config.node_ips.clone(),
        cluster_ranges: config.args.cluster_ranges(),
        own_service_addresses: dns_address(config).into_iter().collect(),
    }
}

fn network_config(config: &Config) -> NetworkConfig {
    NetworkConfig {
        node_name: config.node_name.clone(),
        mode: config.args.network_mode(),
        cni_config_directory: config.cni.conf_dir.clone(),
        cni_state_directory: config.cni.state_dir.clone(),
        wireguard_key_file: config.wireguard_key_file.clone(),
        cluster_ranges: config.args.cluster_ranges(),
        dns_address: dns_address(config),
    }
}
