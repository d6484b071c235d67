//! Real packets through the rules of each case in `cases.yaml`, between network namespaces. Needs root.

use std::collections::BTreeMap;
use std::fs::File;
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::os::fd::{AsRawFd, RawFd};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use balsa_client::{ObjectKey, Store};
use k8s_openapi::api::networking::v1::{NetworkPolicy, NetworkPolicySpec};
use nix::sched::{CloneFlags, setns, unshare};
use serde_json::json;

use super::peer::Peer;
use super::plan::{Plan, World, plan};
use super::rules;
use super::table::{self, Table};
use crate::limits::POLICY_RULES_PER_NAMESPACE;
use crate::proxy::{DNS_LISTEN_PORT, apply_rules, tool};

/// Name, subnet and number of each address. `far` is a pod of another node, and `dns` an address of the node.
const HOSTS: [(&str, u8, u8); 6] =
    [("node", 1, 1), ("a", 1, 2), ("b", 1, 3), ("c", 1, 4), ("far", 2, 2), ("dns", 9, 9)];
/// Name, namespace, label `app`, node, and the port named `web`.
const PODS: [(&str, &str, &str, &str, u16); 4] = [
    ("a", "x", "a", "n1", 80),
    ("b", "x", "b", "n1", 81),
    ("c", "other", "c", "n1", 80),
    ("far", "other", "b", "n2", 81),
];

#[derive(serde::Deserialize)]
#[serde(deny_unknown_fields)]
struct Case {
    name: String,
    policies: Vec<NetworkPolicySpec>,
    #[serde(default)]
    open: Vec<String>,
    #[serde(default)]
    shut: Vec<String>,
}

/// IPv4, IPv6, link-local.
fn addresses(host: &str) -> [IpAddr; 3] {
    let (_, net, number) = HOSTS.iter().find(|(name, ..)| *name == host).unwrap();
    [format!("10.{net}.0.{number}"), format!("fd0{net}::{number}"), format!("fe80::{number}")]
        .map(|text| text.parse().unwrap())
}

fn pods() -> [Peer; 4] {
    PODS.map(|(name, namespace, app, node, port)| {
        let [four, six, _] = addresses(name);
        let pod = json!({
            "metadata": {"name": name, "namespace": namespace, "labels": {"app": app}},
            "spec": {"nodeName": node, "containers": [{"ports": [{"name": "web", "containerPort": port}]}]},
            "status": {"podIPs": [{"ip": four}, {"ip": six}]},
        });
        Peer::of(&serde_json::from_value(pod).unwrap())
    })
}

fn planned(specs: &[NetworkPolicySpec], pods: &[Peer], own: &[Arc<Peer>]) -> Plan {
    let policy = |(index, spec)| json!({"metadata": {"namespace": "x", "name": format!("{index:n>253}")}, "spec": spec});
    let policies: Vec<Arc<NetworkPolicy>> =
        specs.iter().enumerate().map(|spec| serde_json::from_value(policy(spec)).unwrap()).collect();
    let namespaces = ["x", "other", "kube-system"]
        .map(|name| (ObjectKey::new("", name), [("name".into(), name.into())].into()));
    plan(&World {
        node: "n1",
        policies: &policies,
        pods: &Store::fixed(pods.iter().map(|pod| (pod.key.clone(), pod.clone())).collect(), Vec::new()),
        namespaces: &Store::fixed(namespaces.into(), Vec::new()),
        own,
        dns: &addresses("dns")[..2],
    })
}

/// Nameless namespaces, which end with the test. The test's thread moves between them.
struct Hosts(BTreeMap<&'static str, File>);

/// They stay open, because a child that another test is starting would keep a closed socket's port for a moment.
#[derive(Default)]
struct Servers {
    /// By namespace and port.
    tcp: BTreeMap<(RawFd, u16), TcpListener>,
    udp: BTreeMap<SocketAddr, UdpSocket>,
    /// Port 53 of `dns` is translated, as by the proxy.
    is_dns_redirected: bool,
}

impl Hosts {
    fn new() -> Self {
        let make = |name| {
            unshare(CloneFlags::CLONE_NEWNET).expect("this test needs root");
            std::fs::write("/proc/sys/net/ipv6/conf/default/accept_dad", "0").unwrap();
            (name, File::open("/proc/thread-self/ns/net").unwrap())
        };
        let hosts = Self(["a", "b", "c", "far", "node"].map(make).into());
        for switch in ["ipv4/ip_forward", "ipv6/conf/all/forwarding"] {
            std::fs::write(format!("/proc/sys/net/{switch}"), "1").unwrap();
        }
        ip(
            "link set lo up; link add balsa0 up type bridge mcast_snooping 0; link add uplink up type bridge mcast_snooping 0",
        );
        ip("addr add 10.2.0.1/24 dev uplink; addr add fd02::1/64 dev uplink");
        add_addresses("node", "balsa0");
        add_addresses("dns", "lo");
        for (pod, net, _) in &HOSTS[1..5] {
            let (bridge, file) = (if *net == 1 { "balsa0" } else { "uplink" }, hosts.0[pod].as_raw_fd());
            let place = format!("/proc/{}/fd/{file}", std::process::id());
            ip(&format!("link add to-{pod} up master {bridge} type veth peer name eth0 netns {place}"));
            hosts.enter(pod);
            add_addresses(pod, "eth0");
            ip(&format!(
                "link set eth0 up; route add default via 10.{net}.0.1; route add default via fd0{net}::1"
            ));
            hosts.enter("node");
        }
        hosts
    }

    fn enter(&self, host: &str) -> RawFd {
        let namespace = self.0.get(host).unwrap_or(&self.0["node"]);
        setns(namespace, CloneFlags::CLONE_NEWNET).unwrap();
        namespace.as_raw_fd()
    }

    /// Returns for each family whether a question and its answer got through.
    fn connect(&self, servers: &mut Servers, line: &str, patience: Duration) -> Vec<bool> {
        let [from, to, port] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let (to, families) = to.strip_suffix("%link").map_or((to, 0..2), |to| (to, 2..3));
        let connect = |address: &IpAddr| {
            let mut address = SocketAddr::new(*address, port.trim_end_matches("/udp").parse().unwrap());
            let mut real = address;
            if servers.is_dns_redirected && to == "dns" && address.port() == 53 {
                real.set_port(DNS_LISTEN_PORT);
            }
            let place = (self.enter(to), real.port());
            servers.tcp.entry(place).or_insert_with(|| TcpListener::bind(("::", real.port())).unwrap());
            let receiver = port
                .ends_with("/udp")
                .then(|| servers.udp.entry(real).or_insert_with(|| UdpSocket::bind(real).unwrap()));
            self.enter(from);
            if let (SocketAddr::V6(address), Ok(link)) = (&mut address, nix::net::if_::if_nametoindex("eth0"))
            {
                address.set_scope_id(link);
            }
            match receiver {
                Some(receiver) => exchange(receiver, address, patience).is_ok(),
                None => TcpStream::connect_timeout(&address, patience).is_ok(),
            }
        };
        addresses(to)[families].iter().map(connect).collect()
    }
}

fn exchange(receiver: &UdpSocket, address: SocketAddr, patience: Duration) -> std::io::Result<usize> {
    let sender = UdpSocket::bind("[::]:0").unwrap();
    [&sender, receiver].iter().try_for_each(|socket| socket.set_read_timeout(Some(patience)))?;
    sender.send_to(b"?", address)?;
    receiver.send_to(b"!", receiver.recv_from(&mut [0])?.1)?;
    sender.recv(&mut [0])
}

async fn redirect_dns(is_on: bool) {
    let mut script = "add table inet proxy\ndelete table inet proxy\n".to_owned();
    if is_on {
        let [four, six, _] = addresses("dns");
        script += "table inet proxy { chain dns { type nat hook prerouting priority -101;\n";
        for (ip, address) in [("ip", four), ("ip6", six)] {
            let listener = SocketAddr::new(address, DNS_LISTEN_PORT);
            for protocol in ["udp", "tcp"] {
                script += &format!("{ip} daddr {address} {protocol} dport 53 dnat {ip} to {listener}\n");
            }
        }
        script += "}; }\n";
    }
    apply_rules(&script).await.unwrap();
}

fn add_addresses(host: &str, link: &str) {
    for (address, length) in addresses(host).iter().zip([24, 64, 64]) {
        ip(&format!("addr add {address}/{length} dev {link}"));
    }
}

fn ip(lines: &str) {
    for line in lines.split(';') {
        assert!(Command::new("ip").args(line.split_whitespace()).status().unwrap().success(), "ip {line}");
    }
}

#[tokio::test]
async fn connections_are_open_or_shut_as_the_policies_say() {
    assert!(std::path::Path::new("/proc/sys/net/bridge").exists(), "this test needs: modprobe br_netfilter");
    let home = File::open("/proc/thread-self/ns/net").unwrap();
    let (hosts, mut servers, mut in_force) = (Hosts::new(), Servers::default(), Table::default());
    let mut cases = serde_saphyr::from_str::<Vec<Case>>(include_str!("cases.yaml")).unwrap();
    let (open, shut) =
        (vec!["far a 80".to_owned(), "b a 80".to_owned()], vec!["c a 80".to_owned(), "b a 81".to_owned()]);
    cases.insert(1, Case { name: "a large policy".to_owned(), policies: vec![large_policy()], open, shut });
    for case in cases {
        // The table is reached by a change of policies, then of pods, and then by a rewrite as after a restart.
        for (pods, is_restart) in [(&pods()[..1], false), (&pods()[..], false), (&pods()[..], true)] {
            let table = rules::table(&planned(&case.policies, pods, &[]));
            hosts.enter("node");
            let text = table.changes_from(&in_force);
            let written = if is_restart || table.is_empty() || in_force.is_empty() {
                table.write(None).await
            } else {
                apply_rules(&text).await
            };
            written.unwrap_or_else(|error| panic!("{}: {error}\n{text:.5000}", case.name));
            assert_eq!(table::is_in_place().await, !table.is_empty());
            in_force = table;
            servers.is_dns_redirected = is_restart;
            redirect_dns(is_restart).await;
            // The kernel answers within the call that sends, so a short silence means a drop.
            for (lines, is_open, patience) in [(&case.open, true, 30_000), (&case.shut, false, 20)] {
                for line in lines.iter().filter(|_| pods.len() > 1) {
                    let got = hosts.connect(&mut servers, line, Duration::from_millis(patience));
                    assert!(got.iter().all(|got| *got == is_open), "{}: {line}: {got:?}", case.name);
                }
            }
        }
    }
    setns(home, CloneFlags::CLONE_NEWNET).unwrap();
}

#[tokio::test]
async fn a_table_that_is_not_as_expected_is_rewritten_without_leftovers() {
    let home = File::open("/proc/thread-self/ns/net").unwrap();
    unshare(CloneFlags::CLONE_NEWNET).expect("this test needs root");
    let table = |peer: &str| {
        let from = json!([{"podSelector": {"matchLabels": {"app": peer}}}]);
        let spec = json!({"policyTypes": ["Ingress"], "ingress": [{"from": from}]});
        rules::table(&planned(&[serde_json::from_value(spec).unwrap()], &pods(), &[]))
    };
    let list = async || {
        let listed = tool::run("nft", "list ruleset", "").await.unwrap();
        let mut words: Vec<_> =
            listed.split([' ', '\n', '\t', ',']).filter(|word| !word.is_empty()).map(str::to_owned).collect();
        words.sort();
        words
    };
    table("a").write(None).await.unwrap();
    let expected = list().await;
    table("b").write(None).await.unwrap();
    apply_rules(
        "add element inet balsa-policy to-pods-isolated-ip { 192.0.2.1 }; add chain inet balsa-policy old",
    )
    .await
    .unwrap();
    table("a").write(Some(&table("c"))).await.unwrap();
    assert_eq!(list().await, expected);
    setns(home, CloneFlags::CLONE_NEWNET).unwrap();
}

/// 3,000 blocks, selectors and ports in one rule, and 3,000 further rules. It lets `far` and `b` reach port 80.
fn large_policy() -> NetworkPolicySpec {
    let block = |cidr: String| json!({"ipBlock": {"cidr": cidr}});
    let blocks = |net: u8| (0..3000).map(move |at| block(format!("{net}.{}.{}.0/25", at / 256, at % 256)));
    let selectors = (0..3000).map(|at| json!({"podSelector": {"matchLabels": {"app": at.to_string()}}}));
    let real = [block("10.2.0.0/24".into()), block("fd02::/64".into()), json!({"podSelector": {}})];
    let ports: Vec<_> = (1..=3000).map(|at| json!({"port": 2 * at})).collect();
    let mut rules =
        vec![json!({"from": blocks(11).chain(selectors).chain(real).collect::<Vec<_>>(), "ports": ports})];
    rules.extend(blocks(12).map(|block| json!({"from": [block], "ports": [{"port": "web"}]})));
    serde_json::from_value(json!({"policyTypes": ["Ingress"], "ingress": rules})).unwrap()
}

#[test]
fn a_large_policy_has_few_rules_and_a_pod_changes_only_elements() {
    let [without, with] =
        [&pods()[..1], &pods()[..]].map(|pods| rules::table(&planned(&[large_policy()], pods, &[])));
    let rules: usize = with.chains.values().map(|rules| rules.lines().count()).sum();
    assert!(rules < 50, "{rules} rules");
    for (change, verb) in
        [(with.changes_from(&without), "add element"), (without.changes_from(&with), "delete element")]
    {
        assert!(
            (1..2000).contains(&change.len()) && change.lines().all(|line| line.starts_with(verb)),
            "{change:.5000}"
        );
    }
}

#[test]
fn rules_beyond_the_limit_allow_nothing() {
    let rules: Vec<_> =
        (0..=POLICY_RULES_PER_NAMESPACE).map(|at| json!({"ports": [{"port": at + 1}]})).collect();
    let specs = [
        json!({"policyTypes": ["Ingress"], "ingress": rules}),
        json!({"policyTypes": ["Egress"], "egress": [{}]}),
    ];
    let plan = planned(&specs.map(|spec| serde_json::from_value(spec).unwrap()), &pods(), &[]);
    assert_eq!(plan.ingress.policies[0].allowed.len(), POLICY_RULES_PER_NAMESPACE);
    assert!(plan.egress.policies[0].allowed.is_empty() && !plan.egress.isolated.is_empty());
    assert_eq!(Vec::from_iter(plan.over_limit), ["x"]);
}

#[test]
fn an_address_has_one_owner() {
    let spec = json!({"podSelector": {"matchLabels": {"app": "a"}}, "policyTypes": ["Ingress"]});
    let specs = [serde_json::from_value(spec).unwrap()];
    let isolated = |pods: &[Peer], own: &[Arc<Peer>]| planned(&specs, pods, own).ingress.isolated.len();
    let [a, b, _, far] = pods();
    let heir = |pod: &Peer| Peer {
        addresses: a.addresses.clone(),
        created: Some(jiff::Timestamp::MAX),
        ..pod.clone()
    };
    let sandbox = [Arc::new(a.clone())];
    assert_eq!(isolated(&[a.clone(), heir(&b)], &[]), 0, "the younger pod has it");
    assert_eq!(isolated(&[a.clone(), heir(&far)], &[]), 2, "another node cannot take it");
    assert_eq!(isolated(&[heir(&b)], &sandbox), 2, "a sandbox counts before its status is written");
    assert_eq!(
        isolated(&[Peer { labels: b.labels.clone(), ..a.clone() }], &sandbox),
        0,
        "with its present labels"
    );
}
