//! Defines the node agent's networking flags.

use std::path::PathBuf;

use ipnet::IpNet;

use crate::dual_stack::PerFamily;
use crate::pod_network::Mode;
use crate::proxy::{self, ProxyMode};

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
    pub pod_network_kind: Mode,
    /// Folders of CNI plugins; by default /usr/lib/cni or /opt/cni/bin, and both for an external network
    #[arg(long, value_name = "DIRS", value_delimiter = ',')]
    pub cni_bin_dir: Vec<PathBuf>,
    /// Folder of CNI configuration; by default /etc/cni/net.d, but a private one if network and containerd are ours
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
