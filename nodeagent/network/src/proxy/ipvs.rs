//! Writes the virtual servers of one family with `ipvsadm`: for ClusterIPs, and for node ports on the primary address.
//!
//! IPVS sees only packets for local addresses, so each ClusterIP gets a local route. External addresses stay with nftables:
//! if they were local, every node would answer ARP for them. nftables also filters and masquerades for IPVS.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use super::model::{Change, Family, Front, Protocol, Route};
use super::settings::RuleConfig;
use super::tally::{Step, Tally};
use super::{Error, tool};

/// No scheduler reads this flag. It tells our virtual servers from those of others, such as keepalived.
const OWNER_FLAG: &str = "flag-3";
/// ipvsadm does not show that flag with these schedulers. They serve only ClusterIPs, whose routes prove the owner.
const UNFLAGGED: [&str; 2] = ["sh", "mh"];
/// The protocol number tells our routes from others.
const ROUTE: &str = "dev lo table local proto 181";
const SYSCTLS: &str = "/proc/sys/net/ipv4/vs";

/// By the words that name a server to ipvsadm, such as `-t 10.96.0.1:443`.
type Servers = BTreeMap<String, Server>;

#[derive(Default)]
struct Server {
    options: String,
    weights: BTreeMap<SocketAddr, u32>,
}

/// Where IPVS serves a route, if it does. It cannot choose endpoints by the client, as the policy `Local` demands.
pub fn virtual_front(route: &Route, config: &RuleConfig) -> Option<Front> {
    if !route.is_external {
        return Some(route.front);
    }
    let is_served = route.front.is_node_port()
        && route.local_endpoints.is_none()
        && !UNFLAGGED.contains(&&*config.scheduler);
    config.primary_address.filter(|_| is_served).map(|address| Front { address, ..route.front })
}

/// Loads the kernel's module and sets its switches.
pub async fn prepare() -> Result<(), Error> {
    list().await?;
    // Masquerading needs the first. The others move clients away from endpoints that are gone or drain.
    for name in ["conntrack", "expire_nodest_conn", "expire_quiescent_template"] {
        let written = tokio::fs::write(format!("{SYSCTLS}/{name}"), "1").await;
        written.map_err(|error| Error::Tool("sysctl", format!("net.ipv4.vs.{name}: {error}")))?;
    }
    Ok(())
}

/// Starts from the kernel's state, because a server that is made anew loses its connections.
pub async fn rewrite(config: &RuleConfig, tally: &mut Tally, change: &Change) -> Result<(), Error> {
    let mut addresses = BTreeSet::new();
    tally.apply(change, local_addresses, |_, address| addresses.extend([address]));
    reconcile(config.family, &servers(config, &change.new), &addresses).await
}

pub async fn update(config: &RuleConfig, tally: &mut Tally, change: &Change) -> Result<(), Error> {
    let mut routes = String::new();
    tally.apply(change, local_addresses, |step, address| routes += &route_command(step, address));
    load(&commands(&servers(config, &change.old), &servers(config, &change.new)), &routes).await
}

pub async fn is_in_place(config: &RuleConfig, routes: &[Arc<Route>]) -> bool {
    let (Ok(listed), Ok(routed)) = (list().await, routed(config.family).await) else { return false };
    parse(&listed, config.family, &Servers::new(), &routed).keys().eq(servers(config, routes).keys())
        && routed == routes.iter().flat_map(|route| local_addresses(route)).collect()
}

pub async fn remove(family: Family) -> Result<(), Error> {
    // ipvsadm would load the module.
    if tokio::fs::metadata(SYSCTLS).await.is_err() {
        return Ok(());
    }
    match reconcile(family, &Servers::new(), &BTreeSet::new()).await {
        Err(Error::ToolMissing(_)) => Ok(()),
        result => result,
    }
}

async fn reconcile(family: Family, wanted: &Servers, addresses: &BTreeSet<IpAddr>) -> Result<(), Error> {
    let routed = routed(family).await?;
    let present = parse(&list().await?, family, wanted, &routed);
    let added = addresses.difference(&routed).map(|address| route_command(Step::Add, *address));
    let deleted = routed.difference(addresses).map(|address| route_command(Step::Delete, *address));
    let routes: String = added.chain(deleted).collect();
    load(&commands(&present, wanted), &routes).await
}

async fn list() -> Result<String, Error> {
    tool::run("ipvsadm", "--save -n", "").await
}

async fn routed(family: Family) -> Result<BTreeSet<IpAddr>, Error> {
    let listed = tool::run("ip", &format!("{} route show {ROUTE}", family.pick("-4", "-6")), "").await?;
    let addresses = listed.lines().filter_map(|line| line.split(' ').nth(1)?.parse().ok());
    Ok(addresses.filter(|address| family.has(*address)).collect())
}

async fn load(servers: &str, routes: &str) -> Result<(), Error> {
    tool::load("ipvsadm", "--restore", servers).await?;
    tool::load("ip", "-batch -", routes).await
}

fn local_addresses(route: &Route) -> Vec<IpAddr> {
    if route.is_external { Vec::new() } else { vec![route.front.address] }
}

fn route_command(step: Step, address: IpAddr) -> String {
    match step {
        Step::Add => format!("route append local {address} {ROUTE}\n"),
        Step::Delete => format!("route delete local {address} {ROUTE}\n"),
    }
}

fn servers(config: &RuleConfig, routes: &[Arc<Route>]) -> Servers {
    // The first two flags make mh skip endpoints that drain and hash the port too, as in stock; sh needs the first.
    let flags = match config.scheduler.as_str() {
        "mh" => "flag-1,flag-2,",
        "sh" => "flag-1,",
        _ => "",
    };
    let server = |route: &Arc<Route>| {
        let front = virtual_front(route, config)?;
        let protocol = match front.protocol {
            Protocol::Tcp => "-t",
            Protocol::Udp => "-u",
            Protocol::Sctp => "--sctp-service",
        };
        let persistence = route.affinity_seconds.map(|seconds| format!(" -p {seconds}")).unwrap_or_default();
        let options = format!("-s {}{persistence} -b {flags}{OWNER_FLAG}", config.scheduler);
        let lingering = route.lingering.iter().map(|endpoint| (*endpoint, 0));
        let weights = route.endpoints.iter().map(|endpoint| (*endpoint, 1)).chain(lingering).collect();
        Some((
            format!("{protocol} {}", SocketAddr::new(front.address, front.port)),
            Server { options, weights },
        ))
    };
    routes.iter().filter_map(server).collect()
}

/// Reads our servers from `ipvsadm --save`, and those on a front of `wanted`, which a stock kube-proxy may have left.
fn parse(listed: &str, family: Family, wanted: &Servers, routed: &BTreeSet<IpAddr>) -> Servers {
    let mut servers = Servers::new();
    for line in listed.lines() {
        let words: Vec<_> = line.split_whitespace().collect();
        let [verb, protocol, address, rest @ ..] = &words[..] else { continue };
        let Some(address) = address.parse::<SocketAddr>().ok().filter(|at| family.has(at.ip())) else {
            continue;
        };
        let name = format!("{protocol} {address}");
        if *verb == "-A"
            && (line.contains(OWNER_FLAG) || routed.contains(&address.ip()) || wanted.contains_key(&name))
        {
            servers.insert(name, Server { options: rest.join(" "), ..Server::default() });
        } else if let (Some(server), ["-r", endpoint, _, "-w", weight, ..]) = (servers.get_mut(&name), rest) {
            server.weights.extend(endpoint.parse::<SocketAddr>().ok().zip(weight.parse::<u32>().ok()));
        }
    }
    servers
}

/// New endpoints come before old ones go, since the commands are no transaction.
fn commands(old: &Servers, new: &Servers) -> String {
    let (mut text, absent) = (String::new(), Server::default());
    for (name, server) in new {
        let (verb, before) = old.get(name).map_or(("-A", &absent), |before| ("-E", before));
        if before.options != server.options {
            text += &format!("{verb} {name} {}\n", server.options);
        }
        let mut changed: Vec<_> =
            server.weights.iter().filter(|(to, weight)| before.weights.get(to) != Some(weight)).collect();
        changed.sort_by_key(|(_, weight)| **weight == 0);
        for (endpoint, weight) in changed {
            let verb = if before.weights.contains_key(endpoint) { "-e" } else { "-a" };
            text += &format!("{verb} {name} -r {endpoint} -m -w {weight}\n");
        }
        let gone = before.weights.keys().filter(|endpoint| !server.weights.contains_key(endpoint));
        text.extend(gone.map(|endpoint| format!("-d {name} -r {endpoint}\n")));
    }
    text.extend(old.keys().filter(|name| !new.contains_key(*name)).map(|name| format!("-D {name}\n")));
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::proxy::proxy_test::{config, web};

    #[test]
    fn a_start_edits_our_servers_and_leaves_foreign_ones() {
        let listed = "-A -t 10.96.1.1:80 -s rr -b flag-3
            -a -t 10.96.1.1:80 -r 10.244.0.4:8080 -m -w 1
            -a -t 10.96.1.1:80 -r 10.244.0.5:8080 -m -w 1
            -A -u 10.96.9.8:53 -s mh -b mh-fallback,mh-port
            -A -u 10.96.9.9:53 -s rr -b flag-3
            -A -t [fd00::1]:80 -s rr -b flag-3
            -A -t 192.0.2.50:443 -s wlc
            -a -t 192.0.2.50:443 -r 192.0.2.51:443 -g -w 1";
        let wanted = servers(&config(), &web(json!({}), &["10.244.0.5!", "10.244.0.6"]));
        expect_test::expect![[r#"
            -a -t 10.96.1.1:80 -r 10.244.0.6:8080 -m -w 1
            -e -t 10.96.1.1:80 -r 10.244.0.5:8080 -m -w 0
            -d -t 10.96.1.1:80 -r 10.244.0.4:8080
            -D -u 10.96.9.8:53
            -D -u 10.96.9.9:53
        "#]]
        .assert_eq(&commands(
            &parse(listed, Family::V4, &wanted, &[IpAddr::from([10, 96, 9, 8])].into()),
            &wanted,
        ));
    }
}
