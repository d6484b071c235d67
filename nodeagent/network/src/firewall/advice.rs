//! Names the traffic that a firewall drops, with the commands that admit it.

use ipnet::IpNet;

use super::rule::{Probe, Sender};
use super::survey::{Firewall, Kind, firewalls};
use crate::proxy::{DNS_LISTEN_PORT, Error};

/// Inbound traffic that the firewall must allow.
pub struct Traffic {
    /// Empty on a machine without a node.
    pub pod_ranges: Vec<IpNet>,
    /// Whether the node agent runs the pod network, and so opens iptables and firewalld for it.
    pub has_own_network: bool,
    /// Whether the agent has had the time to do that.
    pub is_started: bool,
    /// The machine's address, as a range of one.
    pub address: IpNet,
    /// The TCP ports that other machines connect to.
    pub ports: Vec<u16>,
    /// The UDP port of the tunnel, if one is used.
    pub tunnel_port: Option<u16>,
}

/// One sentence for each kind of traffic that is certain to be dropped. It changes nothing.
pub async fn obstacles(traffic: &Traffic) -> Result<Vec<String>, Error> {
    let mut sentences = Vec::new();
    for firewall in firewalls().await? {
        let is_opened = traffic.has_own_network && !matches!(firewall.kind, Kind::Nftables(_));
        let for_pods = if is_opened && !traffic.is_started { Vec::new() } else { firewall.for_pods(traffic) };
        let for_machines = firewall.for_machines(traffic, traffic.tunnel_port.filter(|_| !is_opened));
        for (what, mut commands) in
            [("pod traffic", for_pods), ("connections from other machines", for_machines)]
        {
            commands.dedup();
            if !commands.is_empty() {
                sentences.push(firewall.sentence(what, commands));
            }
        }
    }
    Ok(sentences)
}

impl Firewall {
    fn sentence(&self, what: &str, mut commands: Vec<String>) -> String {
        let (name, verb) = match &self.kind {
            Kind::Firewalld => {
                commands.retain(|command| !command.is_empty());
                commands.push("firewall-cmd --reload".to_owned());
                ("firewalld".to_owned(), "save any runtime settings, then run")
            }
            Kind::Iptables(_) if self.is_ufw() => ("ufw".to_owned(), "run"),
            Kind::Iptables(tools) => (tools.program.to_owned(), "add and save these rules"),
            Kind::Nftables(table) => (format!("the nftables table {table}"), "add and save these rules"),
        };
        format!("{name} drops {what}; {verb}: {}", commands.join("; "))
    }

    fn for_pods(&self, traffic: &Traffic) -> Vec<String> {
        let sender = if traffic.has_own_network { Sender::Pod } else { Sender::ExternalPod };
        let mut commands = Vec::new();
        for &pods in &traffic.pod_ranges {
            let ip = if pods.addr().is_ipv6() { "ip6" } else { "ip" };
            for (hook, side, ufw) in [
                ("input", 's', "allow from"),
                ("forward", 's', "route allow from"),
                ("forward", 'd', "route allow to"),
            ] {
                let chains =
                    self.blockers(hook, Probe { sender, pods, protocol: "udp", port: DNS_LISTEN_PORT });
                commands.extend(chains.into_iter().map(|chain| match &self.kind {
                    // The agent's policies only wait for the reload.
                    Kind::Firewalld if traffic.has_own_network => String::new(),
                    Kind::Firewalld => format!("firewall-cmd --permanent --zone=trusted --add-source={pods}"),
                    Kind::Iptables(_) if self.is_ufw() => format!("ufw {ufw} {pods}"),
                    Kind::Iptables(tools) => format!("{} -I {chain} -{side} {pods} -j ACCEPT", tools.program),
                    Kind::Nftables(table) => {
                        format!("nft insert rule {table} {chain} {ip} {side}addr {pods} accept")
                    }
                }));
            }
        }
        commands
    }

    fn for_machines(&self, traffic: &Traffic, tunnel_port: Option<u16>) -> Vec<String> {
        let is_of_family = |range: &IpNet| range.addr().is_ipv6() == traffic.address.addr().is_ipv6();
        let pods = traffic.pod_ranges.iter().copied().find(is_of_family).unwrap_or(traffic.address);
        let mut commands = Vec::new();
        for (protocol, port) in
            traffic.ports.iter().map(|port| ("tcp", *port)).chain(tunnel_port.map(|port| ("udp", port)))
        {
            let chains = self.blockers("input", Probe { sender: Sender::Machine, pods, protocol, port });
            commands.extend(chains.into_iter().map(|chain| match &self.kind {
                Kind::Firewalld => format!("firewall-cmd --permanent --add-port={port}/{protocol}"),
                Kind::Iptables(_) if self.is_ufw() => format!("ufw allow {port}/{protocol}"),
                Kind::Iptables(tools) => {
                    format!("{} -I {chain} -p {protocol} --dport {port} -j ACCEPT", tools.program)
                }
                Kind::Nftables(table) => {
                    format!("nft insert rule {table} {chain} {protocol} dport {port} accept")
                }
            }));
        }
        commands
    }

    fn blockers(&self, hook: &str, probe: Probe) -> Vec<&str> {
        let sees_it = self.is_ipv6.is_none_or(|is_ipv6| is_ipv6 == probe.pods.addr().is_ipv6());
        if sees_it { self.filter.blockers(hook, probe) } else { Vec::new() }
    }

    fn is_ufw(&self) -> bool {
        ["ufw-user-input", "ufw6-user-input"].iter().any(|name| self.filter.chains.contains_key(*name))
    }
}
