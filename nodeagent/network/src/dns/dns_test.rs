//! Questions and answers as a table, against a real server on a loopback port.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};

use balsa_base::listener::Limits;
use balsa_client::ObjectKey;
use hickory_proto::op::{Edns, Message, Query, ResponseCode};
use hickory_proto::rr::{Name, RecordType};
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket};
use tokio_util::sync::CancellationToken;

use super::upstream::servers_of;
use super::{DnsConfig, Server, Upstreams, Zone};
use crate::proxy::{Packed, PackedStore};

pub fn object<K: DeserializeOwned>(namespace: &str, name: &str, mut value: Value) -> (ObjectKey, K) {
    value["metadata"]["name"] = name.into();
    value["metadata"]["namespace"] = namespace.into();
    (ObjectKey::new(namespace, name), serde_json::from_value(value).expect("object"))
}

pub fn service(namespace: &str, name: &str, spec: Value) -> (ObjectKey, Service) {
    object(namespace, name, json!({"spec": spec}))
}

pub fn external_name(namespace: &str, name: &str, target: &str) -> (ObjectKey, Service) {
    service(namespace, name, json!({"type": "ExternalName", "externalName": target}))
}

pub fn zone() -> Zone {
    let services = vec![
        service(
            "default",
            "both",
            json!({"clusterIP": "fd00::a1", "clusterIPs": ["fd00::a1", "10.96.1.2"], "ports": [{"port": 80}]}),
        ),
        service("default", "web", json!({"clusterIP": "10.96.1.1", "ports": [{"name": "http", "port": 80}]})),
        service("default", "db", json!({"clusterIP": "None", "ports": [{"name": "sql", "port": 5432}]})),
        service("default", "starting", json!({"clusterIP": "None", "ports": [{"port": 80}]})),
        service("default", "portless", json!({"clusterIP": "10.96.1.3"})),
        external_name("default", "outside", "example.test"),
        external_name("other", "alias", "web.default.svc.cluster.local"),
    ];
    let slice = |name, family: &str, port: Value, endpoints: Value| {
        let fields = json!({"metadata": {"labels": {"kubernetes.io/service-name": "db"}}, "addressType": family,
                            "ports": [port], "endpoints": endpoints});
        object::<EndpointSlice>("default", name, fields)
    };
    let ipv4 = json!([
        {"addresses": ["10.244.0.5"], "hostname": "db-0", "conditions": {"ready": true}},
        {"addresses": ["10.244.0.6"], "conditions": {"ready": true}},
        {"addresses": ["10.244.0.7"], "hostname": "db-2", "conditions": {"ready": false}},
    ]);
    let ipv6 = json!([{"addresses": ["fd01::5"], "hostname": "db-0"}]);
    let slices = vec![
        slice("db-1", "IPv4", json!({"name": "sql", "port": 5432, "protocol": "TCP"}), ipv4),
        slice("db-2", "IPv6", json!({"name": "sql", "port": 5432}), ipv6),
    ];
    Zone {
        domain: "cluster.local".into(),
        address: Ipv4Addr::new(10, 96, 0, 10).into(),
        services: PackedStore::fixed(services, Packed::service),
        slices: PackedStore::fixed(slices, Packed::slice),
    }
}

/// The server ends with the test's runtime.
pub async fn serve(zone: Zone, upstreams: Vec<SocketAddr>) -> SocketAddr {
    let listen = SocketAddr::from(([127, 0, 0, 1], 0));
    let server = Server::bind(DnsConfig { listen }, zone, Upstreams::fixed(upstreams)).await.expect("bound");
    let address = server.address();
    tokio::spawn(server.run(CancellationToken::new()));
    address
}

fn query(name: &str, record_type: RecordType) -> Vec<u8> {
    let mut message = Message::query();
    message.add_query(Query::query(Name::from_ascii(name).expect("name"), record_type));
    message.metadata.recursion_desired = true;
    message.to_vec().expect("encoded")
}

pub async fn ask(server: SocketAddr, name: &str, record_type: RecordType) -> Message {
    exchange(server, &query(name, record_type)).await
}

async fn exchange(server: SocketAddr, query: &[u8]) -> Message {
    let socket = UdpSocket::bind("127.0.0.1:0").await.expect("socket");
    socket.send_to(query, server).await.expect("sent");
    let mut buffer = [0; 4096];
    let length = socket.recv(&mut buffer).await.expect("answer");
    Message::from_vec(&buffer[..length]).expect("message")
}

pub fn text(message: &Message) -> String {
    let mut lines: Vec<String> =
        message.answers.iter().map(|record| format!("{} {}", record.record_type(), record.data)).collect();
    lines.sort();
    let code = match message.metadata.response_code {
        ResponseCode::NoError => String::new(),
        ResponseCode::NXDomain => "NXDOMAIN".to_owned(),
        ResponseCode::ServFail => "SERVFAIL".to_owned(),
        other => other.to_string(),
    };
    let soa = message.authorities.iter().any(|record| record.record_type() == RecordType::SOA);
    let parts = [code, lines.join(", "), if soa { "soa".to_owned() } else { String::new() }];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn names_of_the_cluster() {
    use RecordType::{A, AAAA, NS, PTR, SOA, SRV, TXT};
    let server = serve(zone(), Vec::new()).await;
    let reversed = format!("1.a.{}d.f.ip6.arpa.", "0.".repeat(28));
    let table = [
        ("web.default.svc.cluster.local.", A, "A 10.96.1.1"),
        ("WEB.default.SVC.cluster.local.", A, "A 10.96.1.1"),
        ("web.default.svc.cluster.local.", AAAA, "soa"),
        ("both.default.svc.cluster.local.", A, "A 10.96.1.2"),
        ("both.default.svc.cluster.local.", AAAA, "AAAA fd00::a1"),
        ("both.default.svc.cluster.local.", SRV, "SRV 0 100 80 both.default.svc.cluster.local."),
        (&reversed, PTR, "PTR both.default.svc.cluster.local."),
        ("db.default.svc.cluster.local.", AAAA, "AAAA fd01::5"),
        ("db-0.db.default.svc.cluster.local.", AAAA, "AAAA fd01::5"),
        ("fd01--7.default.pod.cluster.local.", AAAA, "AAAA fd01::7"),
        ("fd01--7.default.pod.cluster.local.", A, "soa"),
        ("web.other.svc.cluster.local.", A, "NXDOMAIN soa"),
        ("web.svc.cluster.local.", A, "NXDOMAIN soa"),
        ("default.svc.cluster.local.", A, "soa"),
        ("svc.cluster.local.", A, "soa"),
        ("nothing.cluster.local.", A, "NXDOMAIN soa"),
        ("db.default.svc.cluster.local.", A, "A 10.244.0.5, A 10.244.0.6"),
        ("db-0.db.default.svc.cluster.local.", A, "A 10.244.0.5"),
        ("10-244-0-6.db.default.svc.cluster.local.", A, "A 10.244.0.6"),
        ("db-2.db.default.svc.cluster.local.", A, "NXDOMAIN soa"),
        ("_http._tcp.web.default.svc.cluster.local.", SRV, "SRV 0 100 80 web.default.svc.cluster.local."),
        ("_http._udp.web.default.svc.cluster.local.", SRV, "NXDOMAIN soa"),
        (
            "_sql._tcp.db.default.svc.cluster.local.",
            SRV,
            "SRV 0 50 5432 10-244-0-6.db.default.svc.cluster.local., SRV 0 50 5432 db-0.db.default.svc.cluster.local.",
        ),
        ("db-0.db.default.svc.cluster.local.", SRV, "SRV 0 100 5432 db-0.db.default.svc.cluster.local."),
        ("_http._tcp.web.default.svc.cluster.local.", A, "A 10.96.1.1"),
        ("starting.default.svc.cluster.local.", A, "NXDOMAIN soa"),
        ("portless.default.svc.cluster.local.", SRV, "soa"),
        // The pod is not ready, so the query is forwarded.
        ("7.0.244.10.in-addr.arpa.", PTR, "SERVFAIL"),
        ("cluster.local.", RecordType::AXFR, "Query Refused"),
        ("10-1-2-3.default.pod.cluster.local.", A, "A 10.1.2.3"),
        ("not-an-address.default.pod.cluster.local.", A, "NXDOMAIN soa"),
        ("1.1.96.10.in-addr.arpa.", PTR, "PTR web.default.svc.cluster.local."),
        ("5.0.244.10.in-addr.arpa.", PTR, "PTR db-0.db.default.svc.cluster.local."),
        ("cluster.local.", NS, "NS ns.dns.cluster.local."),
        ("ns.dns.cluster.local.", A, "A 10.96.0.10"),
        ("dns-version.cluster.local.", TXT, "TXT 1.1.0"),
        ("alias.other.svc.cluster.local.", A, "A 10.96.1.1, CNAME web.default.svc.cluster.local."),
        ("outside.default.svc.cluster.local.", A, "CNAME example.test."),
        ("example.test.", A, "SERVFAIL"),
    ];
    for (name, record_type, expected) in table {
        assert_eq!(text(&ask(server, name, record_type).await), expected, "{name} {record_type}");
    }
    let apex = ask(server, "cluster.local.", SOA).await;
    assert_eq!(apex.answers.len(), 1);
    assert!(apex.metadata.authoritative);
}

#[tokio::test]
async fn the_dnssec_bit_of_a_query_is_copied() {
    let server = serve(zone(), Vec::new()).await;
    for is_set in [false, true] {
        let mut message = Message::from_vec(&query("cluster.local.", RecordType::SOA)).unwrap();
        message.edns.insert(Edns::new()).set_dnssec_ok(is_set);
        let answer = exchange(server, &message.to_vec().unwrap()).await;
        assert_eq!(answer.edns.unwrap().flags().dnssec_ok, is_set);
    }
}

#[tokio::test]
async fn foreign_names_and_external_names_come_from_upstream() {
    // `a-b-c-d.x.pod.test` is a name that this stand-in for the outside knows.
    let upstream = serve(Zone { domain: "test".into(), ..zone() }, Vec::new()).await;
    let silent = UdpSocket::bind("127.0.0.1:0").await.expect("socket");
    let mut own = zone();
    let outside = external_name("default", "outside", "192-0-2-7.x.pod.test");
    own.services = PackedStore::fixed(vec![outside], Packed::service);
    let servers = vec![silent.local_addr().expect("address"), upstream];
    let server = serve(own, servers).await;
    assert_eq!(text(&ask(server, "192-0-2-8.x.pod.test.", RecordType::A).await), "A 192.0.2.8");
    assert_eq!(text(&ask(server, "no.such.test.", RecordType::A).await), "NXDOMAIN soa");
    assert_eq!(
        text(&ask(server, "outside.default.svc.cluster.local.", RecordType::A).await),
        "A 192.0.2.7, CNAME 192-0-2-7.x.pod.test."
    );
}

#[tokio::test]
async fn each_pod_of_a_headless_service_comes_first_at_times() {
    let server = serve(zone(), Vec::new()).await;
    for record_type in [RecordType::A, RecordType::SRV] {
        let mut first = BTreeSet::new();
        // All 64 answers begin alike in one of 10¹⁹ runs.
        for _ in 0..64 {
            first.insert(
                ask(server, "db.default.svc.cluster.local.", record_type).await.answers[0].data.to_string(),
            );
        }
        assert_eq!(first.len(), 2, "{first:?}");
    }
}

#[tokio::test]
async fn a_client_with_slow_queries_leaves_room_for_others() {
    let upstream = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let server = serve(zone(), vec![upstream.local_addr().unwrap()]).await;
    let (greedy, other) =
        (UdpSocket::bind("127.0.0.1:0").await.unwrap(), UdpSocket::bind("127.0.0.2:0").await.unwrap());
    let slow = query("slow.test.", RecordType::A);
    // A blocking task keeps the paused clock still, so no query times out.
    tokio::time::pause();
    let (_running, ended) = std::sync::mpsc::channel::<()>();
    tokio::task::spawn_blocking(move || ended.recv());
    let is_forwarded = async |client: &UdpSocket| {
        client.send_to(&slow, server).await.unwrap();
        let (mut forwarded, mut answer) = ([0; 512], [0; 512]);
        tokio::select! {
            _ = upstream.recv(&mut forwarded) => true,
            _ = client.recv(&mut answer) => false,
        }
    };
    for _ in 0..crate::limits::DNS_FORWARDED_PER_CLIENT {
        assert!(is_forwarded(&greedy).await);
    }
    assert!(!is_forwarded(&greedy).await && is_forwarded(&other).await);
}

#[tokio::test]
async fn too_many_connections_of_a_client_displace_its_oldest() {
    let server = serve(zone(), Vec::new()).await;
    tokio::time::pause();
    let (_running, ended) = std::sync::mpsc::channel::<()>();
    tokio::task::spawn_blocking(move || ended.recv());
    let mut silent = Vec::new();
    for _ in 0..=Limits::FEW_CLIENTS.anonymous_per_address {
        silent.push(TcpStream::connect(server).await.unwrap());
    }
    assert!(silent[0].read_u8().await.is_err());
    tokio::time::advance(crate::limits::DNS_TCP_TIMEOUT).await;
    tokio::time::resume();
    assert!(silent.last_mut().unwrap().read_u8().await.is_err());
}

#[tokio::test]
async fn tcp_answers_too() {
    let server = serve(zone(), Vec::new()).await;
    let mut stream = TcpStream::connect(server).await.expect("connected");
    let query = query("web.default.svc.cluster.local.", RecordType::A);
    let length = u16::try_from(query.len()).expect("short");
    stream.write_all(&[&length.to_be_bytes()[..], &query].concat()).await.expect("sent");
    let mut buffer = vec![0; usize::from(stream.read_u16().await.expect("length"))];
    stream.read_exact(&mut buffer).await.expect("answer");
    assert_eq!(text(&Message::from_vec(&buffer).expect("message")), "A 10.96.1.1");
}

#[test]
fn upstreams_are_the_hosts_without_ourselves() {
    let text = "# by hand\nsearch lan\nnameserver 10.96.0.10\nnameserver 192.0.2.53 # first\n nameserver 198.51.100.53\n";
    let own = ["10.96.0.10".parse().expect("address")];
    let servers: Vec<String> = servers_of(text, &own).iter().map(ToString::to_string).collect();
    assert_eq!(servers, ["192.0.2.53:53", "198.51.100.53:53"]);
}
