//! A node, two pods on its bridge and a client outside, as network namespaces that end with the test process.
//!
//! Tests write IPv4 addresses. In an IPv6 network, `10.96.1.1` stands for `fd00::a60:101`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::os::fd::AsRawFd;
use std::process::Command;
use std::thread;
use std::time::Duration;

use nix::sched::{CloneFlags, setns, unshare};

pub use super::model::Family;

pub const POD_PORT: u16 = 8080;
pub const DROPPED: &str = "timed out";
const PATIENCE: Duration = Duration::from_secs(10);
/// The kernel answers within the call that connects, so a short silence shows a drop.
const SILENCE: Duration = Duration::from_millis(100);

pub struct Net {
    pub family: Family,
    hosts: BTreeMap<&'static str, File>,
}

impl Net {
    /// Moves the calling thread to the node. Needs root and bridge netfilter.
    pub fn enter(family: Family) -> Self {
        std::fs::metadata("/proc/sys/net/bridge").expect("this test needs: modprobe br_netfilter");
        let mut net = Self { family, hosts: BTreeMap::new() };
        for host in ["pod1", "pod2", "outside", "node"] {
            unshare(CloneFlags::CLONE_NEWNET).expect("this test needs root");
            if family == Family::V6 {
                std::fs::write("/proc/sys/net/ipv6/conf/default/accept_dad", "0")
                    .expect("this test needs IPv6");
            }
            net.hosts.insert(host, File::open("/proc/thread-self/ns/net").unwrap());
        }
        std::fs::write(
            family.pick("/proc/sys/net/ipv4/ip_forward", "/proc/sys/net/ipv6/conf/all/forwarding"),
            "1",
        )
        .unwrap();
        net.sh(
            "ip link set lo up; ip link add balsa0 address 02:00:00:00:00:01 up type bridge mcast_snooping 0",
        );
        net.sh("ip addr add 10.244.0.1/24 dev balsa0");
        for (pod, address) in [("pod1", "10.244.0.5"), ("pod2", "10.244.0.6")] {
            net.plug(pod, address, "10.244.0.1");
            net.sh(&format!(
                "ip link set {pod} master balsa0; ip link set {pod} type bridge_slave hairpin on"
            ));
            net.serve(pod);
        }
        net.plug("outside", "192.0.2.9", "192.0.2.2");
        net.sh("ip addr add 192.0.2.2/24 dev outside; ip route add default via 192.0.2.9");
        for (from, to) in
            [("outside", "10.244.0.5:8080"), ("outside", "10.244.0.6:8080"), ("pod1", "10.244.0.6:8080")]
        {
            net.connect(from, to);
        }
        net
    }

    fn plug(&self, host: &str, address: &str, gateway: &str) {
        let namespace = format!("/proc/{}/fd/{}", std::process::id(), self.hosts[host].as_raw_fd());
        self.sh(&format!("ip link add {host} up type veth peer name eth0 netns {namespace}"));
        let setup = format!(
            "ip link set eth0 up; ip addr add {address}/24 dev eth0; ip route add default via {gateway}"
        );
        self.within(host, || self.sh(&setup));
    }

    /// The pod answers each line and datagram with its name and the address that it sees.
    fn serve(&self, pod: &'static str) {
        self.serve_at(pod, pod, (self.family.unspecified(), POD_PORT).into());
    }

    /// The same for any host and address. `name` has four letters.
    pub fn serve_at(&self, host: &str, name: &'static str, address: SocketAddr) {
        let (tcp, udp) =
            self.within(host, || (TcpListener::bind(address).unwrap(), UdpSocket::bind(address).unwrap()));
        thread::spawn(move || {
            while let Ok((stream, peer)) = tcp.accept() {
                let answer = format!("{name} saw {}\n", peer.ip());
                thread::spawn(move || {
                    BufReader::new(&stream)
                        .lines()
                        .try_for_each(|line| line.and((&stream).write_all(answer.as_bytes())))
                });
            }
        });
        thread::spawn(move || {
            while let Ok((_, peer)) = udp.recv_from(&mut [0]) {
                udp.send_to(name.as_bytes(), peer).ok();
            }
        });
    }

    /// Translates the addresses and ranges in `text` to the family.
    pub fn text(&self, text: &str) -> String {
        let is_break = |c: char| !c.is_ascii_digit() && c != '.';
        let pieces = text.split_inclusive(is_break).map(|piece| {
            let word = piece.trim_end_matches(is_break);
            word.parse().map_or(piece.to_owned(), |v4| piece.replace(word, &self.address(v4).to_string()))
        });
        let text: String = pieces.collect();
        self.family.pick(
            text.clone(),
            text.split(' ')
                .map(|word| if word.contains("fd00") { word.replace("/24", "/120") } else { word.to_owned() })
                .collect::<Vec<_>>()
                .join(" "),
        )
    }

    fn address(&self, v4: Ipv4Addr) -> IpAddr {
        self.family.pick(v4.into(), Ipv6Addr::from(0xfd00 << 112 | u128::from(v4.to_bits())).into())
    }

    pub fn socket_address(&self, text: &str) -> SocketAddr {
        let (address, port) = text.split_once(':').unwrap();
        SocketAddr::new(self.address(address.parse().unwrap()), port.parse().unwrap())
    }

    pub fn sh(&self, script: &str) -> String {
        let output = Command::new("sh").args(["-ec", &self.text(script)]).output().unwrap();
        assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    pub fn within<R: Send>(&self, host: &str, work: impl FnOnce() -> R + Send) -> R {
        let entered = || setns(&self.hosts[host], CloneFlags::CLONE_NEWNET).map(|()| work()).unwrap();
        thread::scope(|scope| scope.spawn(entered).join().unwrap())
    }

    pub fn connect(&self, from: &str, to: &str) -> TcpStream {
        self.within(from, || TcpStream::connect_timeout(&self.socket_address(to), PATIENCE).unwrap())
    }

    pub fn flow(&self, from: &str, to: &str) -> UdpSocket {
        let socket = self.within(from, || UdpSocket::bind((self.family.unspecified(), 0)).unwrap());
        socket.connect(self.socket_address(to)).unwrap();
        socket
    }

    /// Compares the distinct answers to new connections. 32 of them miss one of two pods once in 2³¹ runs.
    #[track_caller]
    pub fn expect(&self, from: &str, to: &str, expected: &[&str]) {
        let (count, patience) = if expected == [DROPPED] { (1, SILENCE) } else { (32, PATIENCE) };
        let mut answers = BTreeSet::new();
        self.within(from, || {
            for _ in 0..count {
                match TcpStream::connect_timeout(&self.socket_address(to), patience) {
                    Ok(stream) => answers.insert(ask(&stream)),
                    Err(error) => return answers.extend([error.kind().to_string()]),
                };
            }
        });
        assert_eq!(answers, expected.iter().map(|answer| self.text(answer)).collect(), "{from} to {to}");
    }
}

pub fn ask(mut stream: &TcpStream) -> String {
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    stream.write_all(b"\n").unwrap();
    BufReader::new(stream).lines().next().unwrap().unwrap()
}

/// Sends again after a silence, since IPVS drops the datagram by which it finds an endpoint gone.
pub fn ask_flow(socket: &UdpSocket) -> String {
    socket.set_read_timeout(Some(PATIENCE / 3)).unwrap();
    let mut name = [0; 4];
    assert!((0..3).any(|_| socket.send(b"?").and_then(|_| socket.recv(&mut name)).is_ok()), "no answer");
    String::from_utf8_lossy(&name).into_owned()
}
