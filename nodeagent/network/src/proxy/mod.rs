//! Forwards Service traffic with nftables, iptables or IPVS.
//! It covers ClusterIPs, NodePorts, and external and load balancer addresses.
//!
//! ```text
//!  events ──► dirty Services ──► plan (pure) ──► Ledger ──Change──► Dataplane ──► nft, iptables-restore, ipvsadm
//! ```
//! Each family has its own ledger and rules. At the start, after a failure and after a foreign flush the rules are rewritten.
//! Every other transaction holds only the fronts that changed. Promised in nftables: the table is at every moment the complete
//! answer to some recent state. Not promised: that established connections move when an endpoint goes, except for UDP flows.
//! The manual is `docs/reference/services.md`.

mod balanced;
mod conntrack;
mod dataplane;
mod dns_redirect;
mod endpoints;
mod feed;
mod health;
mod iptables;
mod ipvs;
mod ledger;
mod localhost;
mod model;
mod nft;
mod nftables;
mod node_balancer;
mod packed;
mod plan;
#[cfg(test)]
mod proxy_test;
mod ruleset_watch;
mod run;
mod settings;
mod tally;
#[cfg(test)]
pub(crate) mod test_net;
pub(crate) mod tool;
#[cfg(test)]
mod traffic_test;
mod zone;

pub use self::balanced::Balanced;
pub use self::dataplane::remove;
pub(crate) use self::dns_redirect::{DNS_LISTEN_PORT, DNS_PORT, DnsRedirect};
pub use self::feed::{Feed, service_of};
pub use self::health::serve_health_ports;
pub use self::model::{Model, Protocol};
pub use self::nft::apply as apply_rules;
pub(crate) use self::node_balancer::withdraw as withdraw_balancer_report;
pub use self::packed::{BY_ADDRESS, BY_SERVICE, Packed, PackedStore};
pub use self::plan::{NodeView, plan};
pub(crate) use self::ruleset_watch::RulesetWatch;
pub(crate) use self::run::Host;
pub use self::run::Proxy;
pub use self::settings::{ProxyMode, ProxySettings, ipvs_scheduler};
pub(crate) use self::tally::content_name;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("unknown proxy mode {0:?}: use nftables, iptables, ipvs or none")]
    Mode(String),
    #[error("nft is not installed: the service proxy needs the nftables package")]
    NftMissing,
    #[error("cannot run nft: {0}")]
    NftRun(std::io::Error),
    #[error("nft refused a transaction: {0}")]
    NftRefused(String),
    #[error("{0} is not installed")]
    ToolMissing(&'static str),
    #[error("{0} failed: {1}")]
    Tool(&'static str, String),
}
