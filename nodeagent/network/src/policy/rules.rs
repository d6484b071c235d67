//! Lays a [`Plan`] out as chains and sets of nftables.
//!
//! ```text
//!  leaving, to-node ──► from-pods ──► one chain for each policy, entered only for its own pods ──► accept
//!  arriving ──────────► to-pods ────► the same; an isolated pod's packet that no chain accepts is dropped
//! ```
//! Addresses of pods appear only in sets, so a pod that comes or goes changes elements and no rule. Only the first packet
//! of a connection walks the rules.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::net::IpAddr;

use super::plan::{Addresses, Allowance, Plan, PolicyRules, Ports, Side};
use super::table::{Set, Table};
use crate::pod_network::BRIDGE;
use crate::proxy::{DNS_LISTEN_PORT, DNS_PORT, content_name};

/// nft refuses a longer comment.
const COMMENT_BYTES: usize = 127;

#[derive(Clone, Copy)]
struct Family {
    word: &'static str,
    address_type: &'static str,
    is_ipv6: bool,
}

const FAMILIES: [Family; 2] = [
    Family { word: "ip", address_type: "ipv4_addr", is_ipv6: false },
    Family { word: "ip6", address_type: "ipv6_addr", is_ipv6: true },
];

#[derive(Clone, Copy)]
struct Direction {
    chain: &'static str,
    /// The field of a packet that has the address of the isolated pod.
    own: &'static str,
    peer: &'static str,
}

const INGRESS: Direction = Direction { chain: "to-pods", own: "daddr", peer: "saddr" };
const EGRESS: Direction = Direction { chain: "from-pods", own: "saddr", peer: "daddr" };

/// The table is empty if no pod is isolated.
pub fn table(plan: &Plan) -> Table {
    let mut table = Table::default();
    if !(plan.ingress.isolated.is_empty() && plan.egress.isolated.is_empty()) {
        add_hooks(&mut table, &plan.dns);
        add_redirected_dns(&mut table, plan);
        add_side(&mut table, &plan.ingress, INGRESS);
        add_side(&mut table, &plan.egress, EGRESS);
    }
    table
}

/// Policies speak of pod addresses. At postrouting 90 every proxy mode has chosen the endpoint, and nothing is
/// masqueraded yet (100). At input 110 IPVS has taken its packets away (99). No policy can name a link-local address, so
/// neighbours on the bridge must not use one to get around it. `accept` ends only one hooked chain, so a packet must
/// pass both `leaving` and `arriving`.
fn add_hooks(table: &mut Table, dns: &[IpAddr]) {
    // Every server of the node that listens on all addresses would answer there, too.
    let only_dns = |dns: &IpAddr| {
        let to_dns = format!("{} daddr {dns} th dport", FAMILIES[usize::from(dns.is_ipv6())].word);
        format!(
            "{to_dns} {DNS_LISTEN_PORT} ct status dnat goto to-dns\n{to_dns} != {DNS_PORT} counter drop\n"
        )
    };
    let only_dns: String = dns.iter().map(only_dns).collect();
    let always = "ct state established,related accept
        icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert, mld-listener-report, mld2-listener-report } accept";
    let link_local = "ip6 saddr fe80::/10 counter drop
        ip6 daddr fe80::/10 counter drop";
    let leaving = format!(
        "type filter hook postrouting priority 90;
        jump always
        fib saddr type local accept
        oifname \"{BRIDGE}\" jump link-local
        jump from-pods"
    );
    let arriving = "type filter hook postrouting priority 91;
        jump always
        fib saddr type local accept
        jump to-pods";
    let to_node = format!(
        "type filter hook input priority 110;
        iif lo accept
        jump always
        iifname \"{BRIDGE}\" jump link-local
        {only_dns}jump from-pods"
    );
    let chains = [
        ("always", always),
        ("link-local", link_local),
        ("leaving", &leaving),
        ("arriving", arriving),
        ("to-node", &to_node),
    ];
    table.chains.extend(chains.map(|(name, rules)| (name.to_owned(), rules.to_owned())));
}

/// The proxy has changed the port of these packets, so the verdict for port 53 is computed here and not by the policies' chains.
fn add_redirected_dns(table: &mut Table, plan: &Plan) {
    let mut rules = Vec::new();
    for &dns in &plan.dns {
        let family = FAMILIES[usize::from(dns.is_ipv6())];
        for protocol in ["udp", "tcp"] {
            let pods = plan.egress.shut_out(dns, protocol, DNS_PORT);
            let pods = add_pods(table, &format!("no-dns-{protocol}"), &pods, family);
            rules.push(format!("meta l4proto {protocol} {} saddr {pods} counter drop", family.word));
        }
    }
    table.chains.insert("to-dns".to_owned(), rules.join("\n"));
}

fn add_side(table: &mut Table, side: &Side, direction: Direction) {
    let Direction { chain, own, .. } = direction;
    let (mut rules, mut drops) = (Vec::new(), Vec::new());
    for family in FAMILIES {
        let Family { word, address_type, .. } = family;
        // A pod reaches itself, also through a Service.
        let pairs = family.filter(&side.isolated).map(|pod| format!("{pod} . {pod}"));
        let pairs = table.add_set(
            format!("{chain}-self-{word}"),
            Set::of(format!("{address_type} . {address_type}"), pairs),
        );
        rules.push(format!("{word} saddr . {word} daddr {pairs} accept"));
        let isolated = add_pods(table, &format!("{chain}-isolated"), &side.isolated, family);
        drops.push(format!("{word} {own} {isolated} counter drop"));
    }
    for policy in side.policies.iter().filter(|policy| !policy.allowed.is_empty()) {
        rules.extend(add_policy(table, policy, direction));
    }
    table.chains.insert(chain.to_owned(), [rules, drops].concat().join("\n"));
}

/// Returns the rules that jump to the policy's chains, of which each family has one.
fn add_policy(table: &mut Table, policy: &PolicyRules, direction: Direction) -> Vec<String> {
    let mut comment = policy.key.to_string();
    let id = content_name(&comment);
    comment.retain(|letter| letter.is_ascii_alphanumeric() || "/.-".contains(letter));
    comment.truncate(COMMENT_BYTES);
    let mut jumps = Vec::new();
    for family in FAMILIES.into_iter().filter(|family| family.filter(&policy.subjects).next().is_some()) {
        let chain = format!("{}-{id}-{}", direction.chain, family.word);
        let mut rules = String::new();
        for (index, Allowance { peers, ports }) in policy.allowed.iter().enumerate() {
            if let Some(peers) = peers_match(table, peers, family, direction.peer) {
                let ports = ports_match(table, ports, family, format!("{chain}-ports-{index}"));
                rules += &format!("{peers} {ports} accept\n");
            }
        }
        let subjects = add_pods(table, &format!("selected-{id}"), &policy.subjects, family);
        jumps
            .push(format!("{} {} {subjects} jump {chain} comment \"{comment}\"", family.word, direction.own));
        table.chains.insert(chain, rules);
    }
    jumps
}

/// `None` if no packet of the family can ever match.
fn peers_match(table: &mut Table, peers: &Addresses, family: Family, field: &str) -> Option<String> {
    let addresses = match peers {
        Addresses::Any => return Some(String::new()),
        Addresses::Pods { selection, addresses } => {
            add_pods(table, &format!("peers-{}", content_name(selection)), addresses, family)
        }
        Addresses::Blocks(blocks) => add_spans(table, family.address_type, blocks.of_family(family.is_ipv6))?,
    };
    Some(format!("{} {field} {addresses}", family.word))
}

fn ports_match(table: &mut Table, ports: &Ports, family: Family, set_name: String) -> String {
    match ports {
        Ports::Any => String::new(),
        Ports::Ranges { protocol, ranges } => {
            let ports = add_spans(table, "inet_service", ranges.iter().copied())
                .expect("the plan has no empty ranges");
            format!("{protocol} dport {ports}")
        }
        Ports::Named(ports) => {
            let ports = ports.iter().filter(|(pod, ..)| pod.is_ipv6() == family.is_ipv6);
            let ports = ports.map(|(pod, protocol, port)| format!("{pod} . {protocol} . {port}"));
            let set = Set::of(format!("{} . inet_proto . inet_service", family.address_type), ports);
            format!("{} daddr . meta l4proto . th dport {}", family.word, table.add_set(set_name, set))
        }
    }
}

fn add_pods(table: &mut Table, name: &str, pods: &BTreeSet<IpAddr>, family: Family) -> String {
    let set = Set::of(family.address_type.to_owned(), family.filter(pods).map(IpAddr::to_string));
    table.add_set(format!("{name}-{}", family.word), set)
}

/// One span needs no set. A set of spans is named after its content and never edited, since nft is slow to delete spans.
fn add_spans<T: Display + PartialEq>(
    table: &mut Table,
    key_type: &str,
    spans: impl Iterator<Item = (T, T)>,
) -> Option<String> {
    // Some versions of nft refuse a range of one value.
    let text =
        |(first, last): (T, T)| if first == last { first.to_string() } else { format!("{first}-{last}") };
    let mut spans: Vec<String> = spans.map(text).collect();
    if spans.len() <= 1 {
        return spans.pop();
    }
    let name = format!("spans-{}", content_name(&spans.join(" ")));
    Some(table.add_set(name, Set::of(format!("{key_type}; flags interval"), spans.into_iter())))
}

impl Family {
    fn filter(self, addresses: &BTreeSet<IpAddr>) -> impl Iterator<Item = &IpAddr> {
        addresses.iter().filter(move |address| address.is_ipv6() == self.is_ipv6)
    }
}
