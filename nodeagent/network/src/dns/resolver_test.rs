//! The cache, dead servers, aliases, nodes and own entries, with mock upstream servers on loopback.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use balsa_client::Store;
use hickory_proto::op::{Message, ResponseCode};
use hickory_proto::rr::{Name, RecordType};
use serde_json::json;
use tokio::net::UdpSocket;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::custom::Rules;
use super::custom::read::read;
use super::dns_test::{ask, external_name, object, serve, service, text, zone};
use super::{Cluster, Resolver, Server, Upstreams, Zone, records, trim_node};
use crate::proxy::{Packed, PackedStore};

/// Gives the names in `.example` the address 192.0.2.N, and denies all others.
struct Mock {
    address: SocketAddr,
    asked: mpsc::UnboundedReceiver<String>,
    /// While this is true, the answers are held back.
    is_silent: watch::Sender<bool>,
}

impl Mock {
    async fn start(number: u8) -> Self {
        let socket = Arc::new(UdpSocket::bind("127.0.0.1:0").await.unwrap());
        let (sender, asked) = mpsc::unbounded_channel();
        let (is_silent, silence) = watch::channel(false);
        let address = socket.local_addr().unwrap();
        tokio::spawn(async move {
            let mut buffer = [0; 512];
            while let Ok((length, client)) = socket.recv_from(&mut buffer).await {
                let query = Message::from_vec(&buffer[..length]).unwrap();
                sender.send(query.queries[0].name.to_string()).unwrap();
                let socket = socket.clone();
                let mut silence = silence.clone();
                tokio::spawn(async move {
                    silence.wait_for(|is_silent| !is_silent).await.ok();
                    socket.send_to(&Self::answer(query, number).to_vec().unwrap(), client).await.ok();
                });
            }
        });
        Self { address, asked, is_silent }
    }

    fn answer(query: Message, number: u8) -> Message {
        let name = query.queries[0].name.clone();
        let mut answer = query.into_response();
        if name.to_string().ends_with(".example.") {
            answer.add_answer(records::address(&name, [192, 0, 2, number].into()));
            answer.answers[0].ttl = 300;
        } else {
            answer.metadata.response_code = ResponseCode::NXDomain;
            answer.add_authority(records::soa(&Name::root(), Name::root(), Name::root(), 1));
            answer.authorities[0].ttl = 300;
        }
        answer
    }

    /// The names of the queries since the last call.
    fn take_names(&mut self) -> Vec<String> {
        std::iter::from_fn(|| self.asked.try_recv().ok()).collect()
    }
}

async fn address_of(server: SocketAddr, name: &str) -> String {
    text(&ask(server, name, RecordType::A).await)
}

#[tokio::test]
async fn answers_and_denials_are_asked_for_once() {
    let mut upstream = Mock::start(7).await;
    let server = serve(zone(), vec![upstream.address]).await;
    for _ in 0..50 {
        assert_eq!(address_of(server, "same.example.").await, "A 192.0.2.7");
        assert_eq!(address_of(server, "SAME.example.").await, "A 192.0.2.7");
        assert_eq!(address_of(server, "missing.test.").await, "NXDOMAIN soa");
    }
    assert!(ask(server, "same.example.", RecordType::A).await.answers[0].ttl <= 30);
    assert_eq!(upstream.take_names(), ["same.example.", "missing.test."]);
    ask(server, "same.example.", RecordType::AAAA).await;
    assert_eq!(upstream.take_names(), ["same.example."], "each type has its own entry");
}

#[tokio::test]
async fn a_silent_server_is_passed_over_until_it_answers_a_probe() {
    let mut first = Mock::start(1).await;
    let second = Mock::start(2).await;
    first.is_silent.send_replace(true);
    let server = serve(zone(), vec![first.address, second.address]).await;
    for number in 0..9 {
        assert_eq!(address_of(server, &format!("name{number}.example.")).await, "A 192.0.2.2");
    }
    let mut names = first.take_names();
    names.dedup();
    assert_eq!(names, ["name0.example.", "."]);

    first.is_silent.send_replace(false);
    let returns = async {
        let mut number = 0;
        while address_of(server, &format!("later{number}.example.")).await != "A 192.0.2.1" {
            number += 1;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), returns).await.expect("the first server is asked again");
}

#[tokio::test]
async fn aliases_are_followed_to_their_end() {
    let upstream = Mock::start(7).await;
    let alias = |name, target| external_name("x", name, &format!("{target}.x.svc.cluster.local"));
    let services = vec![
        service("x", "db", json!({"clusterIP": "10.96.1.1"})),
        alias("store", "db"),
        alias("legacy", "store"),
        external_name("x", "out", "far.example"),
        alias("via", "out"),
        alias("ping", "pong"),
        alias("pong", "ping"),
    ];
    let zone = Zone { services: PackedStore::fixed(services, Packed::service), ..zone() };
    let server = serve(zone, vec![upstream.address]).await;
    for (name, record_type, expected) in [
        ("legacy", RecordType::A, "store db 10.96.1.1"),
        ("legacy", RecordType::CNAME, "store"),
        ("via", RecordType::A, "out far.example. 192.0.2.7"),
    ] {
        let answer = ask(server, &format!("{name}.x.svc.cluster.local."), record_type).await;
        let chain: Vec<String> = answer.answers.iter().map(|record| record.data.to_string()).collect();
        assert_eq!(chain.join(" ").replace(".x.svc.cluster.local.", ""), expected);
    }
    assert_eq!(address_of(server, "ping.x.svc.cluster.local.").await, "SERVFAIL");
}

/// The cluster has the node `node-1`.
async fn serve_with(upstream: &Mock, rules: watch::Receiver<Option<Arc<Rules>>>) -> SocketAddr {
    let addresses =
        [("InternalIP", "192.0.2.20"), ("InternalIP", "fd00::20"), ("ExternalIP", "203.0.113.20")]
            .map(|(kind, address)| json!({"type": kind, "address": address}));
    let (key, mut node) = object("", "node-1", json!({"status": {"addresses": addresses}}));
    trim_node(&mut node);
    let nodes = Store::fixed(vec![(key, node)], Vec::new());
    let resolver = Resolver::new(zone(), Upstreams::fixed(vec![upstream.address]), nodes, rules);
    let server = Server::bind_resolver(([127, 0, 0, 1], 0).into(), Arc::new(resolver)).await.unwrap();
    let address = server.address();
    tokio::spawn(server.run(CancellationToken::new()));
    address
}

#[tokio::test]
async fn nodes_are_found_by_name_also_if_the_config_map_never_loads() {
    let upstream = Mock::start(7).await;
    let rules = watch::Sender::new(None);
    let server = serve_with(&upstream, rules.subscribe()).await;
    for (name, record_type, expected) in [
        ("Node-1.", RecordType::A, "A 192.0.2.20"),
        ("node-1.", RecordType::AAAA, "AAAA fd00::20"),
        ("20.2.0.192.in-addr.arpa.", RecordType::PTR, "PTR node-1."),
        ("node-1.", RecordType::MX, "NXDOMAIN soa"),
        ("node-2.", RecordType::A, "NXDOMAIN soa"),
    ] {
        assert_eq!(text(&ask(server, name, record_type).await), expected, "{name} {record_type}");
    }
}

#[tokio::test]
async fn own_entries_rewrites_and_stub_domains_answer() {
    use RecordType::{A, AAAA, PTR};
    let host = Mock::start(7).await;
    let office = Mock::start(8).await;
    let rules = watch::Sender::new(Some(Arc::default()));
    let server = serve_with(&host, rules.subscribe()).await;
    assert_eq!(address_of(server, "wiki.office.example.").await, "A 192.0.2.7");

    let forward = format!("forward . {}", office.address);
    let data = [
        ("home.server", "home.test:53 {\n hosts {\n 192.0.2.9 nas.home.test\n }\n}".to_owned()),
        (
            "office.server",
            format!("office.example:53 local {{\n {forward} {{\n except www.office.example\n }}\n}}"),
        ),
        ("lab.server", "lab.office.example {\n forward . /etc/resolv.conf\n}".to_owned()),
        ("file.server", "file.example {\n hosts /etc/coredns/custom/names {\n fallthrough\n }\n}".to_owned()),
        ("names", "192.0.2.11 one.file.example # a comment".to_owned()),
        ("a.override", "hosts {\n fd00::9 printer\n 192.0.2.10 printer\n}".to_owned()),
        ("b.override", "rewrite name sso.example web.default.svc.cluster.local".to_owned()),
        ("c.override", "rewrite stop name exact old.test new.example".to_owned()),
    ];
    let cluster = Cluster { domain: "cluster.local".to_owned(), address: zone().address };
    let (custom, warnings) = read(&data.map(|(key, text)| (key.to_owned(), text)).into(), &cluster);
    assert_eq!(warnings, [""; 0]);
    rules.send_replace(Some(Arc::new(custom)));
    for (name, record_type, expected) in [
        ("NAS.home.test.", A, "A 192.0.2.9"),
        ("nas.home.test.", AAAA, ""),
        ("other.home.test.", A, "SERVFAIL"),
        ("wiki.office.example.", A, "A 192.0.2.8"),
        ("www.office.example.", A, "A 192.0.2.7"),
        ("a.lab.office.example.", A, "A 192.0.2.7"),
        ("backoffice.example.", A, "A 192.0.2.7"),
        ("web.default.svc.cluster.local.", A, "A 10.96.1.1"),
        ("one.file.example.", A, "A 192.0.2.11"),
        ("two.file.example.", A, "A 192.0.2.7"),
        ("printer.", AAAA, "AAAA fd00::9"),
        ("10.2.0.192.in-addr.arpa.", PTR, "PTR printer."),
        ("sso.example.", A, "A 10.96.1.1"),
        ("old.test.", A, "A 192.0.2.7"),
    ] {
        let answer = ask(server, name, record_type).await;
        assert_eq!(text(&answer), expected, "{name} {record_type}");
        assert!(answer.answers.iter().all(|record| record.name == answer.queries[0].name), "{name}");
    }
}
