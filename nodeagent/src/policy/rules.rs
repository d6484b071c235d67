//! Writes a [`Plan`] as one transaction of nft.
//!
//! Only the first packet of a connection walks the rules. The chains are flushed and never replaced, so that no packet
//! slips between two versions.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::plan::{Addresses, Allowance, Plan, Ports, Side};
use crate::network::BRIDGE;

pub const REMOVAL: &str = "add table inet balsa-policy\ndelete table inet balsa-policy\n";

/// nft refuses a longer comment.
const COMMENT_BYTES: usize = 127;
const FAMILIES: [&str; 2] = ["ip", "ip6"];

/// Policies speak of pod addresses. At postrouting 90 every proxy mode has chosen the endpoint, and nothing is
/// masqueraded yet (100). At input 110 IPVS has taken its packets away (99). No policy can name a link-local address, so
/// neighbours on the bridge must not use one to get around it.
pub fn transaction(plan: &Plan) -> String {
    if plan.ingress.isolated.is_empty() && plan.egress.isolated.is_empty() {
        return REMOVAL.to_owned();
    }
    let (ingress, egress) = (side(&plan.ingress, "daddr"), side(&plan.egress, "saddr"));
    // Every server of the node that listens on all addresses would answer there, too.
    let dns =
        plan.dns.iter().map(|dns| format!("{} daddr {dns} th dport != 53 counter drop", family_of(dns)));
    let dns = dns.collect::<Vec<_>>().join("\n");
    format!(
        "add table inet balsa-policy
flush table inet balsa-policy
table inet balsa-policy {{
chain always {{
  ct state established,related accept
  icmpv6 type {{ nd-neighbor-solicit, nd-neighbor-advert, mld-listener-report, mld2-listener-report }} accept
}}
chain link-local {{
  ip6 saddr fe80::/10 counter drop
  ip6 daddr fe80::/10 counter drop
}}
chain to-pods {{
{ingress}
}}
chain from-pods {{
{egress}
}}
chain leaving {{
  type filter hook postrouting priority 90;
  jump always
  fib saddr type local accept
  oifname \"{BRIDGE}\" jump link-local
  jump from-pods
  jump to-pods
}}
chain to-node {{
  type filter hook input priority 110;
  iif lo accept
  jump always
  iifname \"{BRIDGE}\" jump link-local
  {dns}
  jump from-pods
}}
}}
"
    )
}

/// `field` is the address of a packet that belongs to the isolated pod.
fn side(side: &Side, field: &str) -> String {
    let mut rules = Vec::new();
    for family in FAMILIES {
        // A pod reaches itself, also through a Service.
        let pairs = set(of_family(&side.isolated, family).map(|pod| format!("{pod} . {pod}")));
        rules.extend(pairs.map(|pairs| format!("{family} saddr . {family} daddr {pairs} return")));
        rules.extend(side.allowed.iter().filter_map(|allowance| rule(allowance, family)));
        let isolated = set(of_family(&side.isolated, family));
        rules.extend(isolated.map(|pods| format!("{family} {field} {pods} counter drop")));
    }
    rules.join("\n")
}

/// Returns nothing if no packet of the family can match.
fn rule(allowance: &Allowance, family: &str) -> Option<String> {
    let (from, to) =
        (addresses(&allowance.from, family, "saddr")?, addresses(&allowance.to, family, "daddr")?);
    let ports = match &allowance.ports {
        Ports::Any => String::new(),
        Ports::Ranges { protocol, ranges } => format!("{protocol} dport {}", set(merged(ranges))?),
        Ports::Named(ports) => {
            let ports = ports.iter().filter(|(pod, ..)| family_of(pod) == family);
            let ports = set(ports.map(|(pod, protocol, port)| format!("{pod} . {protocol} . {port}")))?;
            format!("{family} daddr . meta l4proto . th dport {ports}")
        }
    };
    let mut name = allowance.policy.to_string();
    name.retain(|letter| letter.is_ascii_alphanumeric() || "/.-".contains(letter));
    name.truncate(COMMENT_BYTES);
    Some(format!("{from} {to} {ports} return comment \"{name}\""))
}

fn addresses(addresses: &Addresses, family: &str, field: &str) -> Option<String> {
    match addresses {
        Addresses::Any => Some(String::new()),
        Addresses::Pods(pods) => Some(format!("{family} {field} {}", set(of_family(pods, family))?)),
        Addresses::Block { range, except } => (family_of(&range.addr()) == family).then(|| {
            let except = set(except.iter()).map(|except| format!(" {family} {field} != {except}"));
            format!("{family} {field} {range}{}", except.unwrap_or_default())
        }),
    }
}

/// Some versions of nft refuse ranges that overlap, or that hold one port.
fn merged(ranges: &BTreeSet<(u16, u16)>) -> impl Iterator<Item = String> {
    let mut merged: Vec<(u16, u16)> = Vec::new();
    for &(first, last) in ranges {
        match merged.last_mut() {
            Some((_, end)) if first <= *end => *end = last.max(*end),
            _ => merged.push((first, last)),
        }
    }
    merged
        .into_iter()
        .map(|(first, last)| if first == last { first.to_string() } else { format!("{first}-{last}") })
}

/// nft has no empty set.
fn set(elements: impl Iterator<Item = impl ToString>) -> Option<String> {
    let elements: Vec<_> = elements.map(|element| element.to_string()).collect();
    (!elements.is_empty()).then(|| format!("{{ {} }}", elements.join(", ")))
}

fn of_family<'a>(addresses: &'a BTreeSet<IpAddr>, family: &str) -> impl Iterator<Item = &'a IpAddr> {
    addresses.iter().filter(move |address| family_of(address) == family)
}

fn family_of(address: &IpAddr) -> &'static str {
    FAMILIES[usize::from(address.is_ipv6())]
}
