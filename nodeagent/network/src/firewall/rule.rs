//! Reads one rule of `iptables -S` or `nft list`, and judges whether it can match a new connection. Pure.
//!
//! A condition that is not understood may match, so that a firewall is never blamed on a guess.

use std::net::IpAddr;

use ipnet::IpNet;

/// The service proxy sets it on the first packet of a connection that it masquerades.
pub const SERVICE_MARK: &str = "0x4000/0x4000";

/// The first packet of a connection, in the family of `pods`.
#[derive(Clone, Copy)]
pub struct Probe {
    pub sender: Sender,
    pub pods: IpNet,
    pub protocol: &'static str,
    pub port: u16,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Sender {
    Pod,
    /// The interfaces of another CNI plugin may have any name.
    ExternalPod,
    Machine,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    Accept,
    Drop,
    Return,
    Jump(String),
    Goto(String),
    /// A map or a program decides.
    Unknown,
    Continue,
}

pub struct Rule {
    /// A set is one word, with commas between its elements.
    conditions: Vec<String>,
    pub verdict: Verdict,
}

impl Rule {
    pub fn parse(text: &str) -> Self {
        let (mut words, mut conditions) = (words(text).into_iter(), Vec::new());
        let verdict = loop {
            let Some(word) = words.next() else { break Verdict::Continue };
            let mut next = || words.next().unwrap_or_default();
            match word.as_str() {
                "-m" | "--comment" | "comment" | "packets" | "bytes" | "prefix" => drop(next()),
                "counter" | "log" => {}
                "accept" => break Verdict::Accept,
                "drop" | "reject" => break Verdict::Drop,
                "return" => break Verdict::Return,
                "jump" => break Verdict::Jump(next()),
                "goto" | "-g" => break Verdict::Goto(next()),
                "queue" => break Verdict::Unknown,
                "vmap" => {
                    let map = next();
                    let keys =
                        map.split(',').map(|entry| entry.rsplit_once(':').map_or(entry, |(key, _)| key));
                    conditions.push(keys.collect::<Vec<_>>().join(","));
                    break Verdict::Unknown;
                }
                "-j" => break target(next()),
                _ => conditions.push(word),
            }
        };
        Self { conditions, verdict }
    }

    pub fn is_unconditional(&self) -> bool {
        self.conditions.is_empty()
    }

    pub fn may_match(&self, probe: Probe) -> bool {
        self.conditions.windows(2).enumerate().all(|(index, pair)| {
            let is_opaque = self.conditions[..index].last().is_some_and(|word| word == "!" || word == ".");
            is_opaque || pair[1].split(',').any(|value| probe.may_have(&pair[0], value))
        })
    }
}

impl Probe {
    fn may_have(self, key: &str, value: &str) -> bool {
        let is_ipv6 = self.pods.addr().is_ipv6();
        match key {
            _ if value.starts_with(['!', '@', '.', '&', '<', '>']) => true,
            "ip" | "ip6" => (key == "ip6") == is_ipv6,
            "tcp" | "udp" if value.ends_with("port") => key == self.protocol,
            "icmp" | "icmpv6" => false,
            "-p" | "l4proto" | "protocol" | "nexthdr" => {
                [self.protocol, "ip", "ip6"].contains(&value) || value.parse::<u8>().is_ok()
            }
            "--ctstate" | "--state" | "state" => value.eq_ignore_ascii_case("new"),
            "status" => value != "dnat",
            "--mark" => value != SERVICE_MARK,
            "--dport" | "--dports" | "dport" => {
                let (low, high) = value.split_once([':', '-']).unwrap_or((value, value));
                (low.parse().unwrap_or(0)..=high.parse().unwrap_or(u16::MAX)).contains(&self.port)
            }
            "-i" | "iif" | "iifname" => self.may_arrive_on(value),
            "-o" | "oif" | "oifname" => value != "docker0",
            "-s" | "saddr" => {
                let range = value.parse().ok().or(value.parse::<IpAddr>().ok().map(IpNet::from));
                range.is_none_or(|range| self.may_come_from(range))
            }
            _ => true,
        }
    }

    fn may_arrive_on(self, interface: &str) -> bool {
        let is_of_pods = interface.starts_with("balsa") || interface.starts_with("veth");
        match self.sender {
            Sender::Pod => is_of_pods,
            Sender::ExternalPod => !["lo", "docker0"].contains(&interface),
            Sender::Machine => !is_of_pods && !["lo", "docker0"].contains(&interface),
        }
    }

    fn may_come_from(self, range: IpNet) -> bool {
        match self.sender {
            Sender::Pod | Sender::ExternalPod => self.pods.contains(&range) || range.contains(&self.pods),
            Sender::Machine => !self.pods.contains(&range) && !range.addr().is_loopback(),
        }
    }
}

/// A target such as LOG counts as a jump to an empty chain.
fn target(name: String) -> Verdict {
    match name.as_str() {
        "ACCEPT" => Verdict::Accept,
        "DROP" | "REJECT" => Verdict::Drop,
        "RETURN" => Verdict::Return,
        "NFQUEUE" | "QUEUE" => Verdict::Unknown,
        _ => Verdict::Jump(name),
    }
}

fn words(text: &str) -> Vec<String> {
    let (mut words, mut word, mut is_quoted, mut is_set) = (Vec::new(), String::new(), false, false);
    for character in text.replace("\\\"", "").chars().chain([' ']) {
        match character {
            '"' => is_quoted = !is_quoted,
            _ if is_quoted => word.push(character),
            '{' | '}' => is_set = character == '{',
            ' ' if is_set || word.is_empty() => {}
            ' ' => words.push(std::mem::take(&mut word)),
            _ => word.push(character),
        }
    }
    words
}
