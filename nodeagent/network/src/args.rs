//! Defines the node agent's networking flags.

use std::path::PathBuf;

use ipnet::IpNet;

use crate::dual_stack::PerFamily;
use crate::pod_network::Mode;
use crate::proxy::{self, ProxyMode};

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Service proxy backend: nftables, iptables, ipvs, or none if you run another proxy. auto uses the mode in --config, or else nftables
    #[arg(long, default_value = "auto", value_name = "MODE")]
    pub proxy_mode: ProxyMode,
    #[command(flatten)]
    pub proxy: proxy::ProxySettings,
    /// Pod CIDR of the cluster, one for each IP family. Traffic to a ClusterIP from outside it is masqueraded
    #[arg(long, value_name = "CIDR[,CIDR]")]
    pub cluster_cidr: Option<PerFamily<IpNet>>,
    /// Serve cluster DNS on the first IPv4 address in --cluster-dns, or on the first IPv6 address if there is none
    #[arg(long, default_value_t = true, action = clap::ArgAction::Set, num_args = 0..=1, default_missing_value = "true")]
    pub serve_dns: bool,
    /// Enforce NetworkPolicy [default: true with the built-in pod network, otherwise false]
    #[arg(long, num_args = 0..=1, default_missing_value = "true")]
    pub network_policy: Option<bool>,
    /// False where the pod network is not the agent's own; `into_config` derives it from `--pod-network`.
    #[arg(skip = true)]
    pub pod_network: bool,
    /// Backend for pod traffic between nodes
    #[arg(long = "pod-network", value_name = "KIND", default_value_t, num_args = 0..=1, default_missing_value = "auto")]
    pub pod_network_kind: Mode,
    /// Directories of CNI plugins [default: /usr/lib/cni or /opt/cni/bin; both with --pod-network=external]
    #[arg(long, value_name = "DIRS", value_delimiter = ',')]
    pub cni_bin_dir: Vec<PathBuf>,
    /// Directory of CNI configuration [default: a private one if the agent runs both the pod network and containerd, otherwise /etc/cni/net.d]
    #[arg(long, value_name = "DIR")]
    pub cni_conf_dir: Option<PathBuf>,
}

impl Args {
    pub fn network_mode(&self) -> Mode {
        if self.pod_network_kind.is_own() && !self.pod_network { Mode::Off } else { self.pod_network_kind }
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
            pod_network_kind: Mode::Auto,
            cni_bin_dir: Vec::new(),
            cni_conf_dir: None,
        }
    }
}
