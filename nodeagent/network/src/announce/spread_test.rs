//! Sends real connections through the rules. On the test network's bridge, the two pods stand for two nodes.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::time::Duration;

use super::arp::{Mac, mac_text};
use super::spread::{Device, Plan, apply, remove};
use crate::proxy::test_net::{Family, Net, ask};

const SERVICE: &str = "10.244.0.99:8080";
const NODES: [(&str, Mac); 2] = [("pod1", [2; 6]), ("pod2", [4; 6])];
const ANSWERS: [&str; 2] = ["pod1 saw 192.0.2.9", "pod2 saw 192.0.2.9"];

/// Both nodes serve the address, and the router sends it to the first.
fn network() -> Net {
    let net = Net::enter(Family::V4);
    for (node, mac) in NODES {
        let mac = mac_text(mac);
        net.within(node, || {
            net.sh(&format!("ip link set eth0 address {mac}; ip addr add 10.244.0.99 dev eth0"))
        });
    }
    net.sh("ip neigh replace 10.244.0.99 lladdr 02:02:02:02:02:02 dev balsa0");
    // A switch does not track connections.
    net.sh("echo 0 >/proc/sys/net/bridge/bridge-nf-call-iptables");
    net
}

fn block_on<R>(work: impl Future<Output = R>) -> R {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(work)
}

fn spread(net: &Net, node: usize, pods: [u8; 2]) {
    net.within(NODES[node].0, || {
        let index = nix::net::if_::if_nametoindex("eth0").unwrap() as usize;
        let nodes = NODES.iter().map(|(_, mac)| *mac).zip(pods).collect();
        let targets = [([10, 244, 0, 99].into(), nodes)].into();
        block_on(apply(&[(Device { index, mac: NODES[node].1 }, targets)].into())).unwrap();
    });
}

#[test]
fn connections_reach_both_nodes_and_stay_on_theirs() {
    let net = network();
    let early: Vec<_> = (0..32).map(|_| net.connect("outside", SERVICE)).collect();
    spread(&net, 0, [1, 1]);
    assert!(early.iter().all(|stream| ask(stream) == ANSWERS[0]));
    let streams: Vec<_> = (0..32).map(|_| net.connect("outside", SERVICE)).collect();
    let answers: Vec<_> = streams.iter().map(ask).collect();
    assert_eq!(answers.iter().map(String::as_str).collect::<BTreeSet<_>>(), ANSWERS.into());

    spread(&net, 0, [5, 2]);
    net.within("pod1", || block_on(apply(&Plan::new())).unwrap());
    net.expect("outside", SERVICE, &ANSWERS[..1]);
    assert_eq!(streams.iter().map(ask).collect::<Vec<_>>(), answers);

    net.within("pod1", || {
        block_on(remove()).unwrap();
        assert_eq!(net.sh("nft list tables"), "");
    });
}

#[test]
fn nodes_that_point_at_each_other_form_no_loop() {
    let net = network();
    spread(&net, 0, [0, 2]);
    spread(&net, 1, [2, 0]);
    net.expect("outside", SERVICE, &ANSWERS[1..]);
}

#[test]
fn a_reused_port_leaves_a_node_that_has_withdrawn() {
    let net = network();
    net.within("outside", || net.sh("echo 20000 20000 >/proc/sys/net/ipv4/ip_local_port_range"));
    spread(&net, 0, [0, 2]);
    let first = net.connect("outside", SERVICE);
    assert_eq!(ask(&first), ANSWERS[1]);
    socket2::Socket::from(first).set_linger(Some(Duration::ZERO)).unwrap();
    net.within("pod1", || block_on(apply(&Plan::new())).unwrap());
    assert_eq!(ask(&net.connect("outside", SERVICE)), ANSWERS[0]);
}

#[test]
fn the_other_node_learns_the_path_mtu() {
    let net = network();
    spread(&net, 0, [0, 2]);
    net.sh("ip route add 192.0.2.9 dev outside mtu lock 600");
    let listener = net.within("pod2", || TcpListener::bind("0.0.0.0:81").unwrap());
    let mut client = net.connect("outside", "10.244.0.99:81");
    listener.accept().unwrap().0.write_all(&[0; 1400]).unwrap();
    client.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
    client.read_exact(&mut [0; 1400]).unwrap();
    assert!(net.within("pod2", || net.sh("ip route get 192.0.2.9")).contains("mtu 600"));
}
