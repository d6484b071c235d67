//! The flags that set [`ClusterSettings`]. A flag that is not given keeps the remembered value, and an empty value clears it.

use std::ffi::OsString;
use std::fmt::Display;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Result, ensure};
use balsa_base::flags::duration;
use balsa_base::flags::kubernetes::gates;
use balsa_controller_runtime::local_provider::AddressRange;
use balsa_network::pod_network::Mode;
use ipnet::IpNet;

use super::ranges::{self, Ranges};
use super::vip::{self, Vip};
use crate::cluster::machines::cluster::parse_endpoint;
use crate::cluster::machines::{ClusterSettings, Role, State};

/// A renewal at two thirds must have time to spread before the end.
const SHORTEST_LIFETIME: Duration = Duration::from_secs(20);
/// The lifetime of the CA.
const LONGEST_LIFETIME: Duration = Duration::from_hours(10 * 365 * 24);

type RangeOrEmpty = Option<AddressRange>;

#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "The cluster (remembered, and passed to machines when they join)")]
pub struct ClusterFlags {
    /// IP range for pods: IPv4, IPv6 or one of each. Cannot change after the first start [default: 10.244.0.0/16]
    #[arg(long, value_name = "CIDR[,CIDR]", value_parser = ranges::parse_pods)]
    cluster_cidr: Option<Ranges>,

    /// IP range for Services; of two, the first sets the default IP family. Cannot change after the first start [default: 10.96.0.0/16]
    #[arg(long, value_name = "CIDR[,CIDR]", value_parser = ranges::parse_services)]
    service_cidr: Option<Ranges>,

    /// DNS domain of Services. Cannot change after the first start [default: cluster.local]
    #[arg(long, value_name = "DOMAIN")]
    cluster_domain: Option<String>,

    /// How pod traffic travels between machines. Run `balsa down` before you change it to or from external [default: auto]
    #[arg(long, value_name = "KIND")]
    pod_network: Option<Mode>,

    /// Load balancer or DNS name in front of the API servers, used in join commands and the admin kubeconfig. An empty value
    /// clears it.
    #[arg(long, value_name = "HOST[:PORT]", value_parser = endpoint)]
    control_plane_endpoint: Option<String>,

    /// Unused IPv4 address in the control planes' subnet, at which one healthy control plane serves the API. It is used in join
    /// commands and the admin kubeconfig. An empty value removes it.
    #[arg(long, value_name = "IP", value_parser = vip::parse)]
    control_plane_vip: Option<Vip>,

    /// How long a certificate is valid [default: 8760h]
    #[arg(long, value_name = "DURATION", value_parser = lifetime)]
    certificate_lifetime: Option<Duration>,

    /// Free addresses in this machine's network to assign to LoadBalancer Services, as CIDRs or FIRST-LAST. Give no value to clear
    /// them.
    #[arg(long, value_name = "RANGES", value_delimiter = ',', num_args = 0..=1, value_parser = range)]
    load_balancer_range: Option<Vec<RangeOrEmpty>>,

    /// Give LoadBalancer Services the nodes' own addresses while there is no --load-balancer-range [default: true in a new cluster]
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    node_load_balancer: Option<bool>,

    /// Feature gates of all components, as comma-separated NAME=true|false.
    #[arg(long, value_name = "GATES", value_parser = gates::parse)]
    feature_gates: Option<String>,

    /// API versions to enable or disable, such as scheduling.k8s.io/v1beta1=true.
    #[arg(long, value_name = "VERSIONS")]
    runtime_config: Option<String>,

    /// Create the StorageClass balsa-local, whose volumes are directories on a node. It becomes the default class unless one exists
    /// [default: true]
    #[arg(long, num_args = 0..=1, default_missing_value = "true")]
    local_storage: Option<bool>,

    /// Serve Gateways and Ingresses of the class balsa on control planes. Ports open only once such an object exists [default: true]
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    ingress: Option<bool>,

    /// Serve metrics.k8s.io for kubectl top and autoscalers, unless a metrics-server is installed [default: true]
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    metrics_api: Option<bool>,

    /// Keep the manifests in apply/ of a control plane's data directory applied, and delete the objects of removed files [default: true]
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    apply_manifests: Option<bool>,

    /// Expose the metrics of the controllers and the scheduler to the network, and without authentication those of the store (port 2381),
    /// DNS and the service proxy (9153).
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    expose_metrics: Option<bool>,

    /// Run chaos experiments in the namespaces that have the label chaos.balsa.local/allow=true.
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    enable_chaos: Option<bool>,

    /// After a restore on a new machine: the original cluster has stopped, so use its floating addresses and backup destination.
    #[arg(long)]
    take_over: bool,

    /// Comma-separated http:// or https:// URLs of an external etcd. An empty value selects the built-in store.
    #[arg(long, value_name = "URLS")]
    pub etcd_servers: Option<String>,

    /// CA bundle for verifying the external etcd.
    #[arg(long, value_name = "FILE")]
    etcd_cafile: Option<OsString>,

    /// Client certificate for the external etcd. A control plane that joins without one receives a copy.
    #[arg(long, value_name = "FILE", requires = "etcd_keyfile")]
    etcd_certfile: Option<OsString>,

    /// Private key for --etcd-certfile.
    #[arg(long, value_name = "FILE", requires = "etcd_certfile")]
    etcd_keyfile: Option<OsString>,
}

impl ClusterFlags {
    /// Sets the values that only a new cluster can choose.
    pub fn found(&self, cluster: &mut ClusterSettings) {
        ranges::choose(cluster, self.cluster_cidr, self.service_cidr);
        if let Some(domain) = &self.cluster_domain {
            cluster.domain.clone_from(domain);
        }
        cluster.pod_network = self.pod_network.unwrap_or(cluster.pod_network);
    }

    pub fn apply(&self, state: &mut State) -> Result<()> {
        let cluster = &mut state.cluster;
        unchanged("cluster-cidr", self.cluster_cidr, cluster.pod_range)?;
        unchanged("service-cidr", self.service_cidr, cluster.service_range)?;
        unchanged("cluster-domain", self.cluster_domain.as_ref(), &cluster.domain)?;
        cluster.is_spare &= !self.take_over;
        cluster.node_load_balancer = self.node_load_balancer.unwrap_or(cluster.node_load_balancer);
        self.apply_ranges(cluster, state.place.address)?;
        for (given, kept) in [
            (&self.control_plane_endpoint, &mut cluster.control_plane_endpoint),
            (&self.feature_gates, &mut cluster.feature_gates),
            (&self.runtime_config, &mut cluster.runtime_config),
        ] {
            *kept = given.clone().or(kept.take()).filter(|value| !value.is_empty());
        }
        cluster.certificate_lifetime = self.certificate_lifetime.unwrap_or(cluster.certificate_lifetime);
        if !(cluster.pod_network.is_own() && self.pod_network.is_some_and(Mode::is_own)) {
            unchanged("pod-network", self.pod_network, cluster.pod_network)?;
        }
        cluster.pod_network = self.pod_network.unwrap_or(cluster.pod_network);
        cluster.ingress = self.ingress.unwrap_or(cluster.ingress);
        cluster.metrics_api = self.metrics_api.unwrap_or(cluster.metrics_api);
        cluster.applies_manifests = self.apply_manifests.unwrap_or(cluster.applies_manifests);
        cluster.local_storage = self.local_storage.unwrap_or(cluster.local_storage);
        cluster.exposes_metrics = self.expose_metrics.unwrap_or(cluster.exposes_metrics);
        cluster.has_chaos = self.enable_chaos.unwrap_or(cluster.has_chaos);
        self.apply_etcd_servers(state)?;
        vip::apply(self.control_plane_vip, state)?;
        self.apply_etcd_files(state)
    }

    /// Drops the flags that name an external etcd.
    pub fn forget_etcd(&mut self) {
        (self.etcd_servers, self.etcd_cafile, self.etcd_certfile, self.etcd_keyfile) =
            (None, None, None, None);
    }

    fn apply_ranges(&self, cluster: &mut ClusterSettings, own: IpAddr) -> Result<()> {
        ranges::check(cluster)?;
        let Some(ranges) = &self.load_balancer_range else { return Ok(()) };
        let mut ranges: Vec<_> = ranges.iter().flatten().collect();
        // A range of just this machine's address asks for what the node load balancer does.
        if cluster.node_load_balancer
            && ranges.iter().flat_map(|range| range.addresses()).all(|one| own == one)
        {
            ranges.clear();
        }
        ensure!(
            ranges.is_empty() || cluster.service_range.iter().any(|range| range.addr().is_ipv4()),
            "--load-balancer-range gives IPv4 addresses, and this cluster's Services have only IPv6: leave the flag out"
        );
        for inner in cluster.ranges() {
            let IpNet::V4(inner) = inner else { continue };
            ensure!(
                !ranges.iter().any(|range| range.overlaps(inner)),
                "--load-balancer-range: the cluster uses {inner}: give unused addresses of this machine's network"
            );
        }
        cluster.load_balancer_ranges = ranges.iter().map(ToString::to_string).collect();
        cluster.has_cloud |= !ranges.is_empty();
        Ok(())
    }

    /// Changes to or from an external network, which [`Self::apply`] refuses: running pods cannot move to another plugin.
    pub fn switch_network(&self, layout: &crate::host::layout::Layout, state: &mut State) -> Result<()> {
        let kept = state.cluster.pod_network;
        let Some(given) = self.pod_network.filter(|given| given.is_own() != kept.is_own()) else {
            return Ok(());
        };
        ensure!(
            !state.identity.role.has_node() || crate::host::presence::exists(&layout.node_down_file())?,
            "the cluster has --pod-network {kept}, which cannot change under running pods: leave the flag out, or run \
             balsa down on each machine and then start it with --pod-network {given}"
        );
        state.cluster.pod_network = given;
        Ok(())
    }

    fn apply_etcd_servers(&self, state: &mut State) -> Result<()> {
        let Some(servers) = &self.etcd_servers else { return Ok(()) };
        let servers: Vec<String> =
            servers.split(',').map(str::trim).filter(|url| !url.is_empty()).map(str::to_owned).collect();
        if servers.is_empty() == state.cluster.has_foreign_store() {
            ensure!(
                state.is_sole(),
                "--etcd-servers would give this machine another store than the rest of its cluster: leave the flag out"
            );
            state.identity.role =
                if servers.is_empty() { Role::ControlPlane } else { Role::ExternalControlPlane };
        }
        state.cluster.etcd_servers = servers;
        Ok(())
    }

    fn apply_etcd_files(&self, state: &mut State) -> Result<()> {
        let files = &mut state.etcd_files;
        for (flag, given, kept) in [
            ("--etcd-cafile", &self.etcd_cafile, &mut files.ca),
            ("--etcd-certfile", &self.etcd_certfile, &mut files.certificate),
            ("--etcd-keyfile", &self.etcd_keyfile, &mut files.key),
        ] {
            if !state.cluster.has_foreign_store() {
                ensure!(
                    given.iter().all(|path| path.is_empty()),
                    "{flag} is for the store of --etcd-servers: give both, or neither"
                );
                *kept = None;
            } else if let Some(path) = given {
                *kept = (!path.is_empty()).then(|| std::path::absolute(path)).transpose()?;
            }
        }
        Ok(())
    }
}

fn unchanged<T: PartialEq + Display>(flag: &str, given: Option<T>, kept: T) -> Result<()> {
    ensure!(
        given.is_none_or(|given| given == kept),
        "the cluster was made with --{flag} {kept}, which cannot change: leave the flag out"
    );
    Ok(())
}

fn endpoint(text: &str) -> Result<String, String> {
    if text.is_empty() { Ok(String::new()) } else { parse_endpoint(text) }
}

fn range(text: &str) -> Result<RangeOrEmpty, String> {
    (!text.is_empty()).then(|| text.parse()).transpose()
}

fn lifetime(text: &str) -> Result<Duration, String> {
    let parsed =
        Some(duration::parse(text)?).filter(|parsed| (SHORTEST_LIFETIME..=LONGEST_LIFETIME).contains(parsed));
    parsed.ok_or_else(|| "give at least 20s and at most 87600h".to_owned())
}
