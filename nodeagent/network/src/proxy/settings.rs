//! The proxy's flags, and what they mean for the rules of one family.

use std::net::IpAddr;
use std::str::FromStr;
use std::time::Duration;

use ipnet::IpNet;

use super::DnsRedirect;
use super::model::Family;
use super::{Error, NodeView};

const SCHEDULERS: [&str; 11] = ["rr", "wrr", "lc", "wlc", "lblc", "lblcr", "sh", "dh", "sed", "nq", "mh"];

/// `--proxy-mode`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ProxyMode {
    #[default]
    Nftables,
    /// Somebody else's proxy runs on this node.
    None,
    Iptables,
    Ipvs,
    /// The mode of the configuration file, or else nftables.
    Auto,
}

impl FromStr for ProxyMode {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        match text {
            "" | "nftables" => Ok(Self::Nftables),
            "iptables" => Ok(Self::Iptables),
            "ipvs" => Ok(Self::Ipvs),
            "none" => Ok(Self::None),
            "auto" => Ok(Self::Auto),
            other => Err(Error::Mode(other.to_owned())),
        }
    }
}

#[derive(Clone, Debug, Default, clap::Args)]
pub struct ProxySettings {
    /// Serve NodePorts only on the node's primary addresses, or on its addresses in these CIDRs [default: all]
    #[arg(long, value_name = "primary|CIDRS")]
    pub nodeport_addresses: Option<NodePortAddresses>,
    /// Masquerade all traffic to ClusterIPs, including traffic from pods
    #[arg(long, num_args = 0..=1, default_missing_value = "true")]
    pub masquerade_all: Option<bool>,
    /// Load balancing algorithm in IPVS mode [default: rr]
    #[arg(long, value_name = "NAME", value_parser = ipvs_scheduler)]
    pub ipvs_scheduler: Option<String>,
    #[arg(skip)]
    pub nftables: Tuning,
    #[arg(skip)]
    pub iptables: Tuning,
    #[arg(skip)]
    pub ipvs: Tuning,
}

/// The section of one mode in the configuration file.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tuning {
    pub masquerade_all: bool,
    pub min_sync_period: Duration,
    pub sync_period: Option<Duration>,
}

#[derive(Clone, Debug)]
pub enum NodePortAddresses {
    Primary,
    Ranges(Vec<IpNet>),
}

impl FromStr for NodePortAddresses {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text == "primary" {
            return Ok(Self::Primary);
        }
        let ranges: Result<_, _> = text.split_terminator(',').map(|range| range.trim().parse()).collect();
        ranges.map(Self::Ranges).map_err(|_| "give either primary, or ranges such as 192.168.0.0/16")
    }
}

pub fn ipvs_scheduler(name: &str) -> Result<String, String> {
    let known = SCHEDULERS.contains(&name).then(|| name.to_owned());
    known.ok_or_else(|| format!("unknown scheduler {name:?}: use one of {}", SCHEDULERS.join(", ")))
}

/// All that the rules of one family depend on, apart from the Services.
#[derive(Clone, Debug)]
pub struct RuleConfig {
    pub family: Family,
    pub pod_range: Option<IpNet>,
    pub masquerade_all: bool,
    pub node_port_ranges: Vec<IpNet>,
    /// The node's primary address, if it serves node ports.
    pub primary_address: Option<IpAddr>,
    pub scheduler: String,
    pub dns_redirect: Option<DnsRedirect>,
}

impl ProxySettings {
    pub(super) fn tuning(&self, mode: ProxyMode) -> Tuning {
        match mode {
            ProxyMode::Nftables | ProxyMode::Auto | ProxyMode::None => self.nftables,
            ProxyMode::Iptables => self.iptables,
            // Stock's IPVS mode takes this field from the section iptables.
            ProxyMode::Ipvs => Tuning {
                masquerade_all: self.iptables.masquerade_all || self.ipvs.masquerade_all,
                ..self.ipvs
            },
        }
    }

    pub(super) fn rule_config(&self, mode: ProxyMode, node: &NodeView, family: Family) -> RuleConfig {
        let is_of_family = |range: &IpNet| family.has(range.addr());
        let primary = node.addresses.iter().copied().find(|address| family.has(*address));
        let ranges: Vec<IpNet> = match &self.nodeport_addresses {
            Some(NodePortAddresses::Primary) => primary.into_iter().map(IpNet::from).collect(),
            Some(NodePortAddresses::Ranges(ranges)) if ranges.iter().any(is_of_family) => {
                IpNet::aggregate(ranges).into_iter().filter(is_of_family).collect()
            }
            Some(NodePortAddresses::Ranges(_)) | None => vec![IpNet::new_assert(family.unspecified(), 0)],
        };
        RuleConfig {
            family,
            pod_range: node.cluster_ranges.iter().copied().find(is_of_family),
            masquerade_all: self.masquerade_all.unwrap_or(self.tuning(mode).masquerade_all),
            primary_address: primary.filter(|address| {
                !address.is_loopback() && ranges.iter().any(|range| range.contains(address))
            }),
            node_port_ranges: ranges,
            scheduler: self.ipvs_scheduler.clone().unwrap_or_else(|| "rr".to_owned()),
            dns_redirect: None,
        }
    }
}
