//! Reads this machine's links for its offer, and makes its kernel and CNI file follow a plan.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use nix::errno::Errno;
use rtnetlink::LinkBridge;
use rtnetlink::packet_route::link::LinkFlags;
use tokio::time::Instant;
use tracing::info;

use super::address::LOOPBACK_INDEX;
use super::cni::conflist::{self, Wiring};
use super::cni::wiring;
use super::netlink::{Netlink, index_of, mtu_of, unless};
use super::peer::{Offer, Peer};
use super::plan::{ETHERNET_MTU, Path, Plan, Tunnel, gateway};
use super::routes::{self, Hop, RouteTable};
use super::rules::{Family, IPV4, IPV6};
use super::wireguard::WireGuard;
use super::{BRIDGE, Error, Mode, NetworkConfig, file, limits, mtu, sysctl, vxlan, wireguard};
use crate::firewall::Openings;
use crate::proxy::{RulesetWatch, apply_rules, tool};

pub struct Host {
    pub config: NetworkConfig,
    netlink: Netlink,
    wireguard: Option<WireGuard>,
    /// Indexes of the interfaces that hold the node's addresses.
    uplinks: Vec<u32>,
    tunnels: BTreeMap<Tunnel, u32>,
    /// As last written.
    rules: String,
    conflist: String,
    wiring: Option<Wiring>,
    /// The families whose table has a chain `postrouting`.
    tables: Vec<&'static str>,
    ruleset: RulesetWatch,
    /// Running pods are given the MTU up to this time, and once after it.
    adjusts_until: Option<Instant>,
}

impl Host {
    pub fn open(config: NetworkConfig) -> Result<Self, Error> {
        sysctl::ensure()?;
        Ok(Self {
            config,
            netlink: Netlink::open()?,
            wireguard: None,
            uplinks: Vec::new(),
            tunnels: BTreeMap::new(),
            rules: String::new(),
            conflist: String::new(),
            wiring: None,
            tables: Vec::new(),
            ruleset: RulesetWatch::open().map_err(Error::Netlink)?,
            adjusts_until: None,
        })
    }

    /// Fails if encryption is asked for and not possible.
    pub async fn prepare_encryption(&mut self) -> Result<(), Error> {
        if self.config.mode == Mode::Wireguard && self.wireguard.is_none() {
            self.wireguard = Some(WireGuard::open(&self.netlink, &self.config.wireguard_key_file).await?);
        }
        Ok(())
    }

    /// An address that is on no interface keeps what was published for it, so a short outage changes no path.
    pub async fn offer(&mut self, own: &Peer) -> Result<Offer, Error> {
        self.prepare_encryption().await?;
        let present = self.netlink.addresses().await?;
        let (mut links, mut mtus) = (Vec::new(), Vec::new());
        self.uplinks.clear();
        for address in &own.addresses {
            let found =
                present.iter().find(|(index, one)| one.addr() == *address && *index != LOOPBACK_INDEX);
            if let Some((index, network)) = found
                && let Some(link) = self.netlink.link(*index).await?
            {
                self.uplinks.push(*index);
                mtus.extend(mtu_of(&link));
                // A VPN's interface ignores gateways: it picks the receiver by the packet's destination.
                links.extend((!link.header.flags.contains(LinkFlags::Noarp)).then(|| network.trunc()));
            } else if let Some(published) = &own.offer {
                mtus.push(published.mtu);
                links.extend(published.links.iter().find(|link| link.contains(address)));
            }
        }
        Ok(Offer {
            links: if self.config.mode == Mode::Auto { links } else { Vec::new() },
            mtu: mtus.into_iter().min().unwrap_or(ETHERNET_MTU),
            wireguard: self.wireguard.as_ref().map(|wireguard| wireguard.public_key.clone()),
        })
    }

    /// No tunnel is ever up without its rules. After those, a step that fails does not stop the others.
    pub async fn apply(&mut self, plan: &Plan<'_>) -> Result<(), Error> {
        for tunnel in Tunnel::ALL.into_iter().filter(|tunnel| !plan.needs(*tunnel)) {
            self.netlink.remove_link(tunnel.name()).await?;
            self.tunnels.remove(&tunnel);
        }
        self.write_rules(plan).await?;
        let mut result = self.write_conflist(plan).await;
        for tunnel in Tunnel::ALL.into_iter().filter(|tunnel| plan.needs(*tunnel)) {
            result = result.and(self.ensure_tunnel(tunnel, plan).await);
        }
        let tunnels: Vec<u32> = self.tunnels.values().copied().collect();
        result = result.and(routes::apply(&self.netlink, &self.routes(plan), &tunnels).await);
        result.and(self.adjust_pods(plan.mtu).await)
    }

    pub fn openings(&self, plan: &Plan) -> Openings {
        Openings {
            own: plan.own.ranges.clone(),
            pods: plan.pod_ranges(&self.config.cluster_ranges),
            nodes: plan.paths.values().flat_map(|(peer, _)| &peer.addresses).copied().collect(),
            tunnel_port: tunnel_port(self.config.mode).unwrap_or(vxlan::PORT),
        }
    }

    pub fn is_configured(&self) -> bool {
        !self.conflist.is_empty()
    }

    pub fn watched_links(&self) -> BTreeSet<u32> {
        self.uplinks.iter().chain(self.tunnels.values()).copied().collect()
    }

    /// How soon the plan should be applied again although nothing changes.
    pub fn revisit(&self) -> Option<Duration> {
        self.adjusts_until.map(|_| limits::RETRY)
    }

    /// Returns when another program, such as a firewall that reloads, has removed the rules.
    pub async fn rules_lost(&self) {
        loop {
            self.ruleset.deletion().await;
            if !self.has_rules().await {
                return;
            }
            tokio::time::sleep(limits::RULES_CHECK).await;
        }
    }

    async fn has_rules(&self) -> bool {
        for family in &self.tables {
            let listed =
                tool::run("nft", &format!("--terse list chain {family} balsa-network postrouting"), "").await;
            if !listed.is_ok_and(|chain| chain.contains("masquerade")) {
                return false;
            }
        }
        true
    }

    async fn write_rules(&mut self, plan: &Plan<'_>) -> Result<(), Error> {
        let rules = for_families(|family| family.rewrite(plan, &self.config.cluster_ranges));
        if rules != self.rules || !self.has_rules().await {
            apply_rules(&rules).await.map_err(Error::Rules)?;
            self.rules = rules;
            self.tables = plan
                .own
                .ranges
                .iter()
                .map(|range| if range.addr().is_ipv4() { "ip" } else { "ip6" })
                .collect();
        }
        Ok(())
    }

    async fn write_conflist(&mut self, plan: &Plan<'_>) -> Result<(), Error> {
        let ranges = &plan.own.ranges;
        let path = self.config.cni_config_directory.join(conflist::FILE_NAME);
        let wiring = match self.wiring {
            Some(wiring) => wiring,
            None => wiring::choose(&path).await?,
        };
        self.wiring = Some(wiring);
        let text = conflist::text(wiring, ranges, plan.mtu, &self.config.cni_state_directory);
        if text == self.conflist {
            return Ok(());
        }
        if ranges.iter().any(|range| range.addr().is_ipv6()) {
            self.prepare_ipv6().await?;
        }
        let is_changed = file::replace(&path, &text, 0o644).await?;
        info!(?ranges, mtu = plan.mtu, "pod network configured");
        // A sandbox that is being made still gets the old MTU.
        let under_way = if is_changed { crate::limits::CRI_SANDBOX } else { Duration::ZERO };
        (self.conflist, self.adjusts_until) = (text, Some(Instant::now() + under_way));
        Ok(())
    }

    /// The bridge plugin would switch forwarding on without care for router advertisements. On a bridge that it makes,
    /// the gateway address is unusable for the first pod's first two seconds.
    async fn prepare_ipv6(&self) -> Result<(), Error> {
        sysctl::forward_ipv6()?;
        if self.wiring == Some(Wiring::Bridge) {
            let added =
                self.netlink.handle.link().add(LinkBridge::new(BRIDGE).down().build()).execute().await;
            unless(added, Errno::EEXIST).map_err(Error::link("create", BRIDGE))?;
            sysctl::skip_duplicate_address_detection(BRIDGE)?;
        }
        Ok(())
    }

    /// The device gets the pods' gateway addresses, which the node then uses as the source of its own packets.
    async fn ensure_tunnel(&mut self, tunnel: Tunnel, plan: &Plan<'_>) -> Result<(), Error> {
        let index = match (tunnel, &self.wireguard) {
            (Tunnel::Vxlan | Tunnel::Vxlan6, _) => vxlan::ensure(&self.netlink, tunnel, plan).await?,
            (Tunnel::WireGuard, Some(wireguard)) => wireguard.ensure(&self.netlink, plan).await?,
            (Tunnel::WireGuard, None) => unreachable!("the plan has a key only from this host's offer"),
        };
        self.tunnels.insert(tunnel, index);
        let wanted: Vec<_> = plan.own.ranges.iter().copied().map(gateway).collect();
        for (holder, address) in self.netlink.addresses().await? {
            if holder == index && !wanted.contains(&address.addr()) {
                self.netlink.remove_address(index, address.addr()).await?;
            }
        }
        for address in wanted {
            self.netlink.add_address(index, address).await?;
        }
        Ok(())
    }

    fn routes(&self, plan: &Plan) -> RouteTable {
        let hop = |range, peer: &Peer, path| match path {
            Path::Direct(gateway) => Hop { gateway: Some(gateway), tunnel: None },
            Path::Through(tunnel, _) => self.tunnels.get(&tunnel).map_or_else(Hop::default, |index| Hop {
                gateway: (tunnel != Tunnel::WireGuard).then(|| vxlan::next_hop(range, &peer.name)),
                tunnel: Some(*index),
            }),
            Path::Unreachable(_) => Hop::default(),
        };
        plan.paths.iter().map(|(range, (peer, path))| (*range, hop(*range, peer, *path))).collect()
    }

    async fn adjust_pods(&mut self, mtu: u32) -> Result<(), Error> {
        if let Some(end) = self.adjusts_until {
            mtu::adjust_pods(&self.netlink, &self.config.cni_state_directory, mtu).await?;
            self.adjusts_until = (Instant::now() < end).then_some(end);
        }
        Ok(())
    }
}

/// The UDP port on which this node receives tunnelled packets now, if it does.
pub fn tunnel_port(mode: Mode) -> Option<u16> {
    let has_vxlan = [Tunnel::Vxlan, Tunnel::Vxlan6].iter().any(|tunnel| index_of(tunnel.name()).is_some());
    if mode == Mode::Wireguard {
        Some(wireguard::PORT)
    } else {
        (mode == Mode::Vxlan || has_vxlan).then_some(vxlan::PORT)
    }
}

/// Takes everything away that this module and the CNI plugins made; the pods must be gone before.
pub async fn remove(config: &NetworkConfig) -> Result<(), Error> {
    file::remove(&config.cni_config_directory.join(conflist::FILE_NAME)).await?;
    let netlink = Netlink::open()?;
    routes::apply(&netlink, &RouteTable::new(), &[]).await?;
    // The CNI plugin makes the bridge with the first pod and never takes it away.
    for name in Tunnel::ALL.map(Tunnel::name).into_iter().chain([BRIDGE]) {
        netlink.remove_link(name).await?;
    }
    if let Some(address) = config.dns_address {
        netlink.remove_address(LOOPBACK_INDEX, address).await?;
    }
    apply_rules(&for_families(Family::removal)).await.map_err(Error::Rules)
}

fn for_families(text: impl Fn(&Family) -> String) -> String {
    [&IPV4].into_iter().chain(sysctl::has_ipv6().then_some(&IPV6)).map(text).collect()
}
