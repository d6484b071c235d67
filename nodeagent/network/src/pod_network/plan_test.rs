//! The paths and the MTU that sets of Nodes lead to.

use expect_test::expect;
use serde_json::{Value, json};

use super::peer::{ANNOTATION, Peer};
use super::plan::{Path, plan};
use super::vxlan;

/// The node `nN` has the pod ranges `10.244.N.0/24` and `fd44:0:0:N::/64`.
fn node(number: usize, addresses: &str, offer: &Value) -> Value {
    let addresses: Value =
        addresses.split(' ').map(|one| json!({"type": "InternalIP", "address": one})).collect();
    json!({
        "metadata": {"name": format!("n{number}"), "annotations": {ANNOTATION: offer.to_string()}},
        "spec": {"podCIDRs": [format!("10.244.{number}.0/24"), format!("fd44:0:0:{number}::/64")]},
        "status": {"addresses": addresses},
    })
}

fn parse(node: Value) -> Peer {
    Peer::of(&serde_json::from_value(node).unwrap())
}

pub fn peer(number: usize, addresses: &str, offer: &Value) -> Peer {
    parse(node(number, addresses, offer))
}

fn with_key(letter: &str) -> Value {
    json!({"mtu": 1500, "wireguard": format!("{}A=", letter.repeat(42))})
}

/// The kinds of the paths for IPv4 and IPv6, and the MTU.
fn summary(own: &Peer, others: &[Peer]) -> String {
    let plan = plan(own, others);
    let kind = |(_, path): &(&Peer, Path)| match path {
        Path::Direct(_) => "direct",
        Path::Through(tunnel, _) => tunnel.name(),
        Path::Unreachable(_) => "unreachable",
    };
    format!("{} {}", plan.paths.values().map(kind).collect::<Vec<_>>().join(" "), plan.mtu)
}

#[test]
fn both_ends_choose_the_same_path() {
    let on = |links: &[&str], mtu: u32| json!({"links": links, "mtu": mtu});
    let cases = [
        ("self", "10.0.1.1 fd01::1", on(&["10.0.1.0/24", "fd01::/64"], 1500)),
        ("same link", "fd01::2 10.0.1.2", on(&["10.0.1.0/24", "fd01::/64"], 9000)),
        ("old agent", "10.0.1.3 fd01::3", Value::Null),
        ("no IPv6 address", "10.0.1.4", on(&["10.0.1.0/24"], 1500)),
        ("forces vxlan", "10.0.1.5 fd01::5", on(&[], 1500)),
        ("wider mask", "10.0.2.6", on(&["10.0.0.0/16"], 1500)),
        ("small link", "10.0.3.7", on(&["10.0.3.0/24"], 1400)),
        ("absurd MTU", "10.0.3.8", on(&["10.0.3.0/24"], 1)),
        ("only IPv6", "fd02::9", on(&["fd02::/64"], 1500)),
        ("encrypts", "10.0.1.10", with_key("B")),
    ];
    let peers: Vec<_> =
        cases.iter().enumerate().map(|(n, (_, addresses, offer))| peer(n, addresses, offer)).collect();
    let mut table = String::new();
    for n in 1..peers.len() {
        let chosen = summary(&peers[0], &peers[n..=n]);
        assert_eq!(chosen, summary(&peers[n], &peers[..1]), "{}", cases[n].0);
        table += &format!("{}: {chosen}\n", cases[n].0);
    }
    expect![[r"
        same link: direct direct 1500
        old agent: direct direct 1500
        no IPv6 address: direct balsa-vxlan 1450
        forces vxlan: balsa-vxlan balsa-vxlan 1450
        wider mask: balsa-vxlan balsa-vxlan 1450
        small link: balsa-vxlan balsa-vxlan 1350
        absurd MTU: balsa-vxlan balsa-vxlan 1280
        only IPv6: balsa-vxlan6 balsa-vxlan6 1430
        encrypts: unreachable unreachable 1500
    "]]
    .assert_eq(&table);
}

#[test]
fn a_node_that_encrypts_reaches_only_peers_with_a_key_of_their_own() {
    let own = peer(1, "10.0.1.1", &with_key("B"));
    let good = peer(2, "10.0.1.2", &with_key("C"));
    for offer in [Value::Null, with_key("B"), with_key("C"), with_key("\n")] {
        let others = [good.clone(), peer(3, "10.0.1.3", &offer)];
        assert_eq!(summary(&own, &others), "balsa-wg unreachable balsa-wg unreachable 1440", "{offer}");
        assert!(plan(&own, &others).complaints().first().unwrap().contains("node n3"));
    }
}

#[test]
fn incomplete_refused_and_overlapping_nodes_get_no_route() {
    let own = peer(1, "10.0.1.1", &Value::Null);
    let refusal = json!([{"type": "NetworkUnavailable", "status": "True", "reason": "NoRouteCreated"}]);
    for (part, field, value) in [
        ("status", "conditions", refusal),
        ("status", "addresses", json!([])),
        ("spec", "podCIDRs", json!([])),
        ("spec", "podCIDRs", json!(["10.244.1.128/25", "::/0"])),
        ("spec", "podCIDRs", json!(["10.0.1.0/24"])),
    ] {
        let mut other = node(2, "10.0.1.2", &Value::Null);
        other[part][field] = value;
        assert!(plan(&own, &[parse(other.clone())]).paths.is_empty(), "{other}");
    }
}

#[test]
fn the_mac_of_a_node_never_changes() {
    assert_eq!(vxlan::mac("abc"), [0x62, 0xba, 0x78, 0x16, 0xbf, 0x8f]);
}
