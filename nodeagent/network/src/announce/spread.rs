//! Forwards a share of an address's TCP connections to other nodes, in the table `netdev balsa-spread` (ADR 0044).
//!
//! The rules change only the MAC addresses and the TTL, before connection tracking and the proxy see a packet. The other node
//! therefore sees the client's address, and replies to it directly. The map `flows` keeps each forwarded connection on its
//! node, and no transaction empties it. All other packets stay on this node, as do new connections while the map is full.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::net::Ipv4Addr;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;
use tracing::{debug, warn};

use super::arp::{Mac, mac_text};
use crate::proxy::{Error, apply_rules};

const TABLE: &str = "netdev balsa-spread";
const FLOW: &str = "ip saddr . tcp sport . ip daddr . tcp dport";
const FLOW_TYPE: &str = "ipv4_addr . inet_service . ipv4_addr . inet_service";
const FLOWS_MAX: usize = 262_144;
const IS_SYN: &str = "tcp flags & (syn | ack) == syn";
const IS_OFFERED: &str = "ip daddr . ether daddr @offered";
/// A forwarded packet gets this TTL and is not forwarded again, so stale rules cannot form a loop.
const FORWARDED_TTL: u8 = 8;
/// Writing the rules again repairs a foreign flush. The targets of an agent that has died expire after three periods.
const REFRESH: Duration = Duration::from_secs(30);

/// An Ethernet interface of this node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Device {
    pub index: usize,
    pub mac: Mac,
}

/// For each address, the ready pods of each node.
pub type Targets = BTreeMap<Ipv4Addr, BTreeMap<Mac, u8>>;
pub type Plan = BTreeMap<Device, Targets>;

/// Applies each plan, and returns when the sender is gone. It is apart from the elections, which must not wait for nft.
pub async fn follow(mut plans: watch::Receiver<Plan>) {
    let (mut is_empty, mut has_warned) = (true, false);
    loop {
        tokio::select! {
            changed = plans.changed() => if changed.is_err() { return },
            () = sleep(REFRESH), if !is_empty => {}
        }
        let plan = plans.borrow_and_update().clone();
        is_empty = plan.is_empty();
        match apply(&plan).await {
            Ok(()) => has_warned = false,
            // An empty plan fails on a node that never had the table.
            Err(error) if is_empty || has_warned => debug!(%error, "the table {TABLE} was not changed"),
            Err(error) => {
                has_warned = true;
                warn!(%error, "load balancers with the policy Local use only the pods of this node");
            }
        }
    }
}

pub async fn apply(plan: &Plan) -> Result<(), Error> {
    let mut script = if plan.is_empty() { String::new() } else { declarations() };
    let _ = writeln!(script, "flush set {TABLE} offered");
    for (device, targets) in plan {
        script += &device_script(device, &device.name()?, targets);
    }
    apply_rules(&script).await
}

pub async fn remove() -> Result<(), Error> {
    match apply_rules(&format!("add table {TABLE}\ndelete table {TABLE}\n")).await {
        Err(Error::NftMissing) => Ok(()),
        result => result,
    }
}

impl Device {
    fn name(&self) -> Result<String, Error> {
        let name = u32::try_from(self.index).ok().and_then(|index| nix::net::if_::if_indextoname(index).ok());
        // nft has no escape for a quotation mark.
        name.and_then(|name| name.into_string().ok())
            .filter(|name| !name.contains('"'))
            .ok_or_else(|| Error::Tool("nft", format!("interface {} has no usable name", self.index)))
    }
}

/// The chain `track` sets the lifetime of a forwarded flow. A SYN can meet the entry of an earlier connection from the same
/// port. If that entry's node takes no connections any more, the entry is expired, and the client's next SYN is placed anew.
fn declarations() -> String {
    let keep = |time: &str| format!("update @flows {{ {FLOW} timeout {time} : ether daddr }}");
    let offer_seconds = REFRESH.as_secs() * 3;
    let sets = format!(
        "add table {TABLE}
        add map {TABLE} flows {{ type {FLOW_TYPE} : ether_addr; flags dynamic, timeout; size {FLOWS_MAX}; }}
        add set {TABLE} closing {{ type {FLOW_TYPE}; flags dynamic, timeout; size {FLOWS_MAX}; }}
        add set {TABLE} offered {{ type ipv4_addr . ether_addr; timeout {offer_seconds}s; }}\n"
    );
    let track = [
        format!("{IS_SYN} {IS_OFFERED} delete @closing {{ {FLOW} }} {} return", keep("2m")),
        format!("{IS_SYN} {} drop", keep("10ms")),
        format!("tcp flags & (fin | rst) != 0 add @closing {{ {FLOW} timeout 2m }}"),
        format!("{FLOW} @closing update @closing {{ {FLOW} timeout 2m }} {} return", keep("2m")),
        keep("1d"),
    ];
    sets + &chain("track", "", &track)
}

fn device_script(device: &Device, name: &str, targets: &Targets) -> String {
    let forward = format!("forward-{}", device.index);
    let readdress = format!("ether saddr set {} ip ttl set {FORWARDED_TTL}", mac_text(device.mac));
    let mut script = chain(&forward, "", &["jump track".into(), format!("{readdress} fwd to \"{name}\"")]);
    let mut ingress = vec![
        "meta pkttype != host accept".to_owned(),
        format!("ip ttl <= {FORWARDED_TTL} accept"),
        format!("ether daddr set {FLOW} map @flows goto {forward}"),
    ];
    let (mut new, mut icmp) = (Vec::new(), Vec::new());
    for (address, nodes) in targets {
        new.push(format!(
            "ip daddr {address} ether daddr set {} {IS_OFFERED} add @flows {{ {FLOW} timeout 2m : ether daddr }} goto {forward}",
            weighted_choice(nodes)
        ));
        for mac in nodes.keys().filter(|mac| **mac != device.mac).map(|mac| mac_text(*mac)) {
            let _ = writeln!(script, "add element {TABLE} offered {{ {address} . {mac} }}");
            icmp.push(format!(
                "ip daddr {address} ether daddr set {mac} {IS_OFFERED} {readdress} dup to \"{name}\""
            ));
        }
    }
    // Path MTU discovery needs the error on the node that sent the large packet, so each node gets a copy.
    let is_too_big = "icmp type destination-unreachable icmp code frag-needed limit rate 100/second";
    for (prefix, condition, rules) in [("new", IS_SYN, new), ("too-big", is_too_big, icmp)] {
        let target = format!("{prefix}-{}", device.index);
        script += &chain(&target, "", &rules);
        ingress.push(format!("{condition} goto {target}"));
    }
    let hook = format!("{{ type filter hook ingress device \"{name}\" priority 100; }}");
    script + &chain(&format!("ingress-{}", device.index), &hook, &ingress)
}

/// It hashes with a fixed seed, so that a repeated SYN reaches the same node.
fn weighted_choice(nodes: &BTreeMap<Mac, u8>) -> String {
    let slots = nodes.iter().flat_map(|(mac, pods)| std::iter::repeat_n(mac_text(*mac), usize::from(*pods)));
    let slots: Vec<_> = slots.enumerate().map(|(slot, mac)| format!("{slot} : {mac}")).collect();
    format!("jhash ip saddr . tcp sport mod {} seed 1 map {{ {} }}", slots.len(), slots.join(", "))
}

fn chain(name: &str, hook: &str, rules: &[String]) -> String {
    format!(
        "add chain {TABLE} {name} {hook}\nflush chain {TABLE} {name}\ntable {TABLE} {{ chain {name} {{\n{}\n}}; }}\n",
        rules.join("\n")
    )
}
