//! The iptables rules: their fixed part, and the items of each route. Pure.
//!
//! ```text
//!  nat:    IPS, NODEPORTS (one rule for each front) ──► the front's chain ──► an endpoint's chain: DNAT
//!  filter: IPS, NODEPORTS, CLUSTER-IPS refuse the packets that nat has not translated
//! ```

use std::net::SocketAddr;

use self::Table::{Filter, Nat};
use crate::proxy::model::{Front, Route};
use crate::proxy::settings::RuleConfig;
use crate::proxy::tally::content_name;
use crate::proxy::{DNS_PORT, DnsRedirect};

pub const PREFIX: &str = "BALSA-SVC-";
const MARK: &str = "-j MARK --or-mark 0x4000";
const CHECK: &str = "-m conntrack --ctstate NEW -j BALSA-SVC-CHECK";

pub const HOOKS: [(Table, &str, &str); 6] = [
    (Nat, "PREROUTING", "-j BALSA-SVC-DNAT"),
    (Nat, "OUTPUT", "-j BALSA-SVC-DNAT"),
    (Nat, "POSTROUTING", "-j BALSA-SVC-SNAT"),
    (Filter, "INPUT", CHECK),
    (Filter, "OUTPUT", CHECK),
    (Filter, "FORWARD", "-j BALSA-SVC-FORWARD"),
];

#[derive(Clone, Copy, Hash)]
pub enum Table {
    Nat,
    Filter,
}

impl Table {
    pub const ALL: [Self; 2] = [Nat, Filter];

    pub fn name(self) -> &'static str {
        match self {
            Nat => "nat",
            Filter => "filter",
        }
    }
}

#[derive(Hash)]
pub enum Item {
    Chain {
        table: Table,
        name: String,
        rules: Vec<String>,
    },
    /// Starts with the name of a fixed chain, in which the order of the rules does not matter.
    Rule(Table, String),
}

pub fn fixed(config: &RuleConfig) -> Vec<Item> {
    let chain = |table, name: &str, rules: &[&str]| Item::Chain {
        table,
        name: format!("{PREFIX}{name}"),
        rules: rules.iter().map(|rule| (*rule).to_owned()).collect(),
    };
    let no_loopback = format!("-d {} -j RETURN", config.family.loopback());
    let mut items = vec![
        chain(Nat, "DNAT", &["-j BALSA-SVC-IPS", &no_loopback]),
        chain(
            Nat,
            "SNAT",
            &[
                "-m mark ! --mark 0x4000/0x4000 -j RETURN",
                "-j MARK --xor-mark 0x4000",
                "-j MASQUERADE --random-fully",
            ],
        ),
        chain(
            Filter,
            "CHECK",
            &[
                "-m conntrack --ctstate DNAT -j RETURN",
                "-j BALSA-SVC-IPS",
                "-j BALSA-SVC-CLUSTER-IPS",
                &no_loopback,
            ],
        ),
        // Node ports work although the policy of FORWARD is DROP, as it is beside Docker.
        chain(
            Filter,
            "FORWARD",
            &[
                CHECK,
                "-m mark --mark 0x4000/0x4000 -j ACCEPT",
                "-m conntrack --ctstate DNAT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT",
            ],
        ),
        chain(Filter, "REFUSE", &["-p tcp -j REJECT --reject-with tcp-reset", "-j REJECT"]),
        chain(Filter, "CLUSTER-IPS", &[]),
    ];
    // These follow the routes of `kube-dns`. The jump to this chain is inserted, and the one to host ports is appended.
    if let Some(redirect) = config.dns_redirect {
        items.extend(DnsRedirect::PROTOCOLS.map(|protocol| {
            let query = format!("-d {} -p {protocol} --dport {DNS_PORT}", redirect.0);
            Item::Rule(Nat, format!("{PREFIX}DNAT {query} -j DNAT --to-destination {}", redirect.listener()))
        }));
    }
    for (table, entry) in [(Nat, "DNAT"), (Filter, "CHECK")] {
        items.extend([chain(table, "IPS", &[]), chain(table, "NODEPORTS", &[])]);
        items.extend(config.node_port_ranges.iter().map(|range| {
            Item::Rule(
                table,
                format!("{PREFIX}{entry} -d {range} -m addrtype --dst-type LOCAL -j {PREFIX}NODEPORTS"),
            )
        }));
    }
    items
}

pub fn items(config: &RuleConfig, route: &Route) -> Vec<Item> {
    let Front { address, protocol, port } = route.front;
    let place = if route.front.is_node_port() { "NODEPORTS".to_owned() } else { format!("IPS -d {address}") };
    let front =
        format!("{PREFIX}{place} -p {protocol} --dport {port} -m comment --comment {}", route.service);
    let mut items = Vec::new();
    if !route.is_external {
        items.push(Item::Rule(Filter, format!("{PREFIX}CLUSTER-IPS -d {address} -j {PREFIX}REFUSE")));
    }
    if route.is_deserted {
        items.push(Item::Rule(Filter, format!("{front} -j {PREFIX}REFUSE")));
    } else if route.endpoints.is_empty() || route.local_endpoints.is_some() || route.sources.is_some() {
        items.push(Item::Rule(Filter, format!("{front} -j DROP")));
    }
    if !route.endpoints.is_empty() {
        // The ranges have a chain of their own, which stays when endpoints change. ACCEPT leaves a packet untranslated,
        // and the filter table then drops it.
        let firewall = route.sources.as_ref().map(|ranges| {
            let allowed = ranges.iter().map(|range| format!("-s {range} -j RETURN"));
            format!("-j {}", add_chain(allowed.chain(["-j ACCEPT".to_owned()]).collect(), &mut items))
        });
        let rules = firewall.into_iter().chain(front_rules(config, route, &mut items)).collect();
        let target = add_chain(rules, &mut items);
        items.push(Item::Rule(Nat, format!("{front} -j {target}")));
    }
    items
}

fn front_rules(config: &RuleConfig, route: &Route, items: &mut Vec<Item>) -> Vec<String> {
    let anywhere = balancing(route, &route.endpoints, items);
    let Some(local) = &route.local_endpoints else {
        let mark = if route.is_external || config.masquerade_all {
            Some(MARK.to_owned())
        } else {
            config.pod_range.map(|pods| format!("! -s {pods} {MARK}"))
        };
        return mark.into_iter().chain(anywhere).collect();
    };
    // Under the policy `Local`, pods and the node itself still reach all endpoints.
    let anywhere = format!("-j {}", add_chain(anywhere, items));
    let from_pods = config.pod_range.map(|pods| format!("-s {pods} {anywhere}"));
    let from_node = [MARK, &anywhere].map(|action| format!("-m addrtype --src-type LOCAL {action}"));
    from_pods.into_iter().chain(from_node).chain(balancing(route, local, items)).collect()
}

fn balancing(route: &Route, endpoints: &[SocketAddr], items: &mut Vec<Item>) -> Vec<String> {
    let protocol = route.front.protocol;
    let (mut known, mut new) = (Vec::new(), Vec::new());
    for (index, endpoint) in endpoints.iter().enumerate() {
        let clients = || {
            format!("-m recent --name {}", content_name(&format!("{} {protocol} {endpoint}", route.service)))
        };
        let mut rules = vec![format!("-s {} {MARK}", endpoint.ip())];
        rules.extend(route.affinity_seconds.map(|_| format!("{} --set", clients())));
        rules.push(format!("-p {protocol} -j DNAT --to-destination {endpoint}"));
        let target = add_chain(rules, items);
        known.extend(
            route
                .affinity_seconds
                .map(|seconds| format!("{} --rcheck --seconds {seconds} --reap -j {target}", clients())),
        );
        new.push(match endpoints.len() - index {
            1 => format!("-j {target}"),
            left => format!("-m statistic --mode random --probability {:.10} -j {target}", 1.0 / left as f64),
        });
    }
    [known, new].concat()
}

/// Returns the chain's name.
fn add_chain(rules: Vec<String>, items: &mut Vec<Item>) -> String {
    let name = format!("{PREFIX}{}", content_name(&rules.join("\n")));
    items.push(Item::Chain { table: Nat, name: name.clone(), rules });
    name
}
