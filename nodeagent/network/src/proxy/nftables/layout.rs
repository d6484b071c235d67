//! The content of the table: its fixed part, and the items of each route. Pure.
//!
//! ```text
//!  front ──map service-ips──► chain service-ips-N ──map service-ips-N: front . random slot below N──► DNAT
//! ```
//! All fronts with N endpoints share one chain and one map (`docs/adr/0040-endpoints-are-map-elements.md`). Node ports have
//! the same maps without the address, and the `local-` maps serve outside clients under the traffic policy `Local`.

use std::fmt::{self, Display};
use std::net::SocketAddr;

use crate::proxy::model::{Front, Route};
use crate::proxy::settings::RuleConfig;
use crate::proxy::tally::content_name;
use crate::proxy::{DNS_PORT, DnsRedirect, ipvs};

/// This bit asks for masquerading, as in stock.
const MARK: &str = "meta mark set meta mark or 0x4000";

#[derive(Hash)]
pub enum Item {
    Chain {
        name: String,
        rules: Vec<String>,
    },
    Set {
        name: String,
        content: String,
    },
    /// The value is empty unless the set is a map.
    Element {
        set: String,
        key: String,
        value: String,
    },
}

#[derive(Clone, Copy)]
pub struct Layout<'a> {
    pub config: &'a RuleConfig,
    /// The fronts that IPVS serves are only filtered and masqueraded here.
    pub has_ipvs: bool,
}

/// How a packet finds its front. Prints as the end of a map's name.
#[derive(Clone, Copy)]
pub enum Lookup {
    Address,
    NodePort,
}

impl Layout<'_> {
    pub fn fixed(self) -> Vec<Item> {
        let address = self.address_type();
        let front = format!("{address} . inet_proto . inet_service");
        let mut items = vec![
            set("cluster-ips", format!("type {address}")),
            set("hairpins", format!("type {address} . {address}")),
            set("firewall-ips", format!("type {front} : verdict")),
        ];
        items.extend(self.has_ipvs.then(|| set("ipvs", format!("type {front}"))));
        for (lookup, key) in [(Lookup::Address, &*front), (Lookup::NodePort, "inet_proto . inet_service")] {
            for name in ["service", "local", "no-endpoint"] {
                items.push(set(format!("{name}-{lookup}"), format!("type {key} : verdict")));
            }
            for name in ["masquerade", "masquerade-node"] {
                items.push(set(format!("{name}-{lookup}"), format!("type {key}")));
            }
        }
        items.extend(self.nat_chains());
        items.extend(self.config.dns_redirect.into_iter().flat_map(|redirect| self.dns_chains(redirect)));
        items.extend(self.filter_chains());
        items
    }

    fn nat_chains(self) -> [Item; 5] {
        let ip = self.ip();
        let mut services = Vec::new();
        match self.config.pod_range {
            _ if self.config.masquerade_all => services.push(format!("{ip} daddr @cluster-ips {MARK}")),
            Some(pods) => services.push(format!("{ip} daddr @cluster-ips {ip} saddr != {pods} {MARK}")),
            // The node's own connection to a local address has that address as its source.
            None if self.has_ipvs => services.push(format!("{ip} saddr @cluster-ips {MARK}")),
            None => {}
        }
        services.extend(self.dispatch(Lookup::Address));
        services.push(format!("{ip} daddr @cluster-ips return"));
        services.extend(self.for_node_ports("goto nodeports"));
        let translated = if self.has_ipvs { "oifname != \"lo\"" } else { "ct status dnat" };
        let masquerading = vec![
            format!("{translated} {ip} saddr . {ip} daddr @hairpins {MARK}"),
            "meta mark and 0x4000 != 0 meta mark set meta mark xor 0x4000 masquerade fully-random".into(),
        ];
        [
            chain("nodeports", self.dispatch(Lookup::NodePort)),
            chain("services", services),
            hook("nat", "prerouting", -100, vec!["jump services".into()]),
            hook("nat", "output", -100, vec!["jump services".into()]),
            hook("nat", "postrouting", 100, masquerading),
        ]
    }

    /// The first translation of a packet is final, and host ports have the priority -100. The DNS address is among the
    /// ClusterIPs only while `kube-dns` has another server.
    fn dns_chains(self, redirect: DnsRedirect) -> [Item; 3] {
        let ip = self.ip();
        let mut rules = vec![format!("{ip} daddr @cluster-ips goto services")];
        rules.extend(
            DnsRedirect::PROTOCOLS
                .map(|protocol| format!("meta l4proto {protocol} dnat to {}", redirect.listener())),
        );
        let entry =
            |hook| {
                let mut rules = vec![format!("type nat hook {hook} priority -101;")];
                rules.extend(DnsRedirect::PROTOCOLS.map(|protocol| {
                    format!("{ip} daddr {} {protocol} dport {DNS_PORT} goto dns", redirect.0)
                }));
                chain(&format!("dns-{hook}"), rules)
            };
        [chain("dns", rules), entry("prerouting"), entry("output")]
    }

    /// Under the policy `Local`, pods and the node itself still reach all endpoints.
    fn dispatch(self, lookup: Lookup) -> Vec<String> {
        let (ip, key) = (self.ip(), lookup.expression(self.ip()));
        let no_pod = self.config.pod_range.map(|pods| format!("{ip} saddr != {pods} ")).unwrap_or_default();
        let mut rules = vec![
            format!("{key} @masquerade-{lookup} {MARK}"),
            format!("{no_pod}{key} @masquerade-node-{lookup} fib saddr type local {MARK}"),
            format!("{no_pod}fib saddr type != local {key} vmap @local-{lookup}"),
        ];
        if self.has_ipvs && matches!(lookup, Lookup::NodePort) {
            rules.push(format!("{} @ipvs accept", Lookup::Address.expression(ip)));
        }
        rules.push(format!("{key} vmap @service-{lookup}"));
        rules
    }

    /// Source ranges are checked before DNAT (priority -100). After it, a packet that still names a front has no endpoint.
    fn filter_chains(self) -> [Item; 7] {
        let (ip, key) = (self.ip(), Lookup::Address.expression(self.ip()));
        let firewall = format!("ct state new {key} vmap @firewall-ips");
        let mut untranslated = vec![format!("{key} vmap @no-endpoint-ips")];
        untranslated.extend(self.has_ipvs.then(|| format!("{key} @ipvs return")));
        untranslated.push(format!("{ip} daddr @cluster-ips goto refuse"));
        untranslated.extend(self.for_node_ports("meta l4proto . th dport vmap @no-endpoint-nodeports"));
        let check = |name| hook("filter", name, -90, vec!["ct state new jump untranslated".into()]);
        [
            // The kernel limits the rate of ICMP errors, but not that of resets.
            chain("refuse", vec!["meta l4proto tcp reject with tcp reset".into(), "reject".into()]),
            chain("untranslated", untranslated),
            hook("filter", "prerouting", -110, vec![firewall.clone()]),
            chain("firewall-output", vec!["type filter hook output priority -110;".into(), firewall]),
            check("input"),
            check("forward"),
            check("output"),
        ]
    }

    fn for_node_ports(self, action: &str) -> Vec<String> {
        let (ip, loopback) = (self.ip(), self.config.family.loopback());
        let rule =
            |range| format!("{ip} daddr {range} {ip} daddr != {loopback} fib daddr type local {action}");
        self.config.node_port_ranges.iter().map(rule).collect()
    }

    pub fn items(self, route: &Route) -> Vec<Item> {
        let front = &route.front;
        let mut items = vec![match (route.is_external, &route.local_endpoints) {
            (false, _) => member("cluster-ips", front.address.to_string()),
            (true, None) => entry("masquerade", front, ""),
            (true, Some(_)) => entry("masquerade-node", front, ""),
        }];
        if let Some(ranges) = &route.sources {
            let list = ranges.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            let allowed = (!list.is_empty()).then(|| format!("{} saddr {{ {list} }} return", self.ip()));
            let name =
                add_chain("firewall", allowed.into_iter().chain(["drop".into()]).collect(), &mut items);
            items.push(entry("firewall", front, &format!("goto {name}")));
        }
        if route.endpoints.is_empty() {
            items.push(entry("no-endpoint", front, if route.is_deserted { "goto refuse" } else { "drop" }));
            return items;
        }
        let endpoints = route.endpoints.iter().chain(route.local_endpoints.iter().flatten());
        items.extend(endpoints.map(|endpoint| member("hairpins", format!("{0} . {0}", endpoint.ip()))));
        let in_ipvs = ipvs::virtual_front(route, self.config).filter(|_| self.has_ipvs);
        items.extend(in_ipvs.map(|front| member("ipvs", key(&front))));
        if in_ipvs != Some(*front) {
            self.add_balancing("service", route, &route.endpoints, &mut items);
        }
        match route.local_endpoints.as_deref() {
            Some([]) => items.push(entry("local", front, "drop")),
            Some(local) => self.add_balancing("local", route, local, &mut items),
            None => {}
        }
        items
    }

    fn add_balancing(self, map: &str, route: &Route, endpoints: &[SocketAddr], items: &mut Vec<Item>) {
        let (lookup, key) = (Lookup::of(&route.front), key(&route.front));
        let mut name = format!("{map}-{lookup}-{}", endpoints.len());
        items.extend(picker(self.ip(), lookup, &name, endpoints.len()));
        items.extend(endpoints.iter().enumerate().map(|(slot, endpoint)| Item::Element {
            set: name.clone(),
            key: format!("{key} . {slot}"),
            value: format!("{} . {}", endpoint.ip(), endpoint.port()),
        }));
        if let Some(seconds) = route.affinity_seconds {
            let mut rules = self.affinity_rules(route, endpoints, seconds, items);
            // A client that finds the sets full is served without affinity.
            rules.push(format!("goto {name}"));
            name = add_chain("affinity", rules, items);
        }
        items.push(entry(map, &route.front, &format!("goto {name}")));
    }

    /// Each endpoint has a set of its clients, which all fronts of the port share.
    fn affinity_rules(
        self,
        route: &Route,
        endpoints: &[SocketAddr],
        seconds: u32,
        items: &mut Vec<Item>,
    ) -> Vec<String> {
        let (ip, protocol) = (self.ip(), route.front.protocol);
        let (mut known, mut new) = (Vec::new(), Vec::new());
        for (index, endpoint) in endpoints.iter().enumerate() {
            let name = format!(
                "clients-{}",
                content_name(&format!("{} {protocol} {endpoint} {seconds}", route.service))
            );
            let action =
                format!("update @{name} {{ {ip} saddr }} meta l4proto {protocol} dnat to {endpoint}");
            known.push(format!("{ip} saddr @{name} {action}"));
            new.push(format!("numgen random mod {} 0 {action}", endpoints.len() - index));
            items.push(set(
                name,
                format!("type {}; flags dynamic,timeout; timeout {seconds}s", self.address_type()),
            ));
        }
        [known, new].concat()
    }

    fn ip(self) -> &'static str {
        self.config.family.pick("ip", "ip6")
    }

    fn address_type(self) -> &'static str {
        self.config.family.pick("ipv4_addr", "ipv6_addr")
    }
}

impl Lookup {
    fn of(front: &Front) -> Self {
        if front.is_node_port() { Self::NodePort } else { Self::Address }
    }

    fn expression(self, ip: &str) -> String {
        match self {
            Self::Address => format!("{ip} daddr . meta l4proto . th dport"),
            Self::NodePort => "meta l4proto . th dport".to_owned(),
        }
    }
}

impl Display for Lookup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Address => "ips",
            Self::NodePort => "nodeports",
        })
    }
}

/// The map and the chain for fronts with `count` endpoints.
pub fn picker(ip: &str, lookup: Lookup, name: &str, count: usize) -> [Item; 2] {
    let slot = format!("{} . numgen random mod {count}", lookup.expression(ip));
    // A transaction may commit between a packet's two lookups. The packet is then dropped, and its client sends it again.
    let rules = vec![format!("dnat {ip} addr . port to {slot} map @{name}"), "drop".into()];
    [set(name, format!("typeof {slot} : {ip} daddr . th dport")), chain(name, rules)]
}

fn key(front: &Front) -> String {
    match Lookup::of(front) {
        Lookup::Address => format!("{} . {} . {}", front.address, front.protocol, front.port),
        Lookup::NodePort => format!("{} . {}", front.protocol, front.port),
    }
}

fn entry(map: &str, front: &Front, value: &str) -> Item {
    Item::Element { set: format!("{map}-{}", Lookup::of(front)), key: key(front), value: value.into() }
}

fn member(set: &str, key: String) -> Item {
    Item::Element { set: set.into(), key, value: String::new() }
}

fn set(name: impl Into<String>, content: String) -> Item {
    Item::Set { name: name.into(), content }
}

fn chain(name: &str, rules: Vec<String>) -> Item {
    Item::Chain { name: name.into(), rules }
}

fn hook(kind: &str, hook: &str, priority: i32, mut rules: Vec<String>) -> Item {
    rules.insert(0, format!("type {kind} hook {hook} priority {priority};"));
    chain(&format!("{kind}-{hook}"), rules)
}

/// Returns the chain's name.
fn add_chain(prefix: &str, rules: Vec<String>, items: &mut Vec<Item>) -> String {
    let name = format!("{prefix}-{}", content_name(&rules.join("\n")));
    items.push(chain(&name, rules));
    name
}
