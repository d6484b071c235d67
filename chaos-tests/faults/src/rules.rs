//! Adds and removes a job's packet rules in the network namespace of the calling thread.
//!
//! Each job has one nftables table. Its rules match only while the set `live` has elements, which the kernel lets expire.
//! Packets for a queue get a mark there. An iptables rule then queues them, because some kernels lack nftables' own `queue`.

use std::io::{ErrorKind, Seek, Write};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ipnet::IpNet;
use serde_json::Value;

use crate::job::{Job, SPARED_CLIENT_PORTS, Traffic};

/// The holder normally ends the fault first.
const KERNEL_GRACE: Duration = Duration::from_secs(1);
/// Before iptables' mangle table, which has -150.
const PRIORITY: i32 = -160;
const TUNNELS: [&str; 4] = ["vxlan", "wireguard", "ipip", "geneve"];

/// `statements` are those for incoming and for outgoing packets.
pub fn add(job: &Job, traffic: &Traffic, statements: [&str; 2]) -> Result<()> {
    let seconds = (job.length + KERNEL_GRACE).as_secs_f64().ceil();
    let mut table = format!(
        "counter hits {{}}\nset live {{ type nf_proto; timeout {seconds}s; elements = {{ ipv4, ipv6 }} }}\n"
    );
    let narrowed = narrowed(traffic);
    let ways =
        [(traffic.incoming, "prerouting", "iif", "saddr"), (traffic.outgoing, "postrouting", "oif", "daddr")];
    for ((_, hook, link, peer), statement) in ways.into_iter().zip(statements).filter(|(way, _)| way.0) {
        table += &format!("chain {hook} {{\ntype filter hook {hook} priority {PRIORITY}\n{link} lo accept\n");
        // ARP is not struck either.
        table += "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept\n";
        if job.network_namespace.is_none() {
            // A packet of the pod network is struck once, while it is encapsulated.
            table.extend(TUNNELS.map(|kind| format!("meta {link}kind \"{kind}\" accept\n")));
        }
        table += &exceptions(traffic);
        table.extend(
            matches(traffic, peer)
                .iter()
                .map(|peers| format!("meta nfproto @live {narrowed}{peers} {statement}\n")),
        );
        table += "}\n";
    }
    let mut file = tempfile::tempfile().context("create a file for the rules")?;
    writeln!(file, "table inet {} {{\n{table}}}", name(job))?;
    file.rewind()?;
    run(Command::new("nft").args(["-f", "-"]).stdin(Stdio::from(file))).map(drop)
}

fn exceptions(traffic: &Traffic) -> String {
    let clients = format!("{}-{}", SPARED_CLIENT_PORTS.start, SPARED_CLIENT_PORTS.end - 1);
    let both_ways = |port| {
        format!("tcp sport {clients} tcp dport {port} accept\ntcp sport {port} tcp dport {clients} accept\n")
    };
    traffic.spared.iter().map(both_ways).collect()
}

fn narrowed(traffic: &Traffic) -> String {
    let address = |sender: &u64| sender.to_be_bytes().map(|byte| format!("{byte:02x}"))[2..].join(":");
    let senders = Vec::from_iter(traffic.senders.iter().map(address)).join(", ");
    let senders = (!senders.is_empty()).then(|| format!("ether saddr {{ {senders} }} "));
    senders.into_iter().chain(traffic.port.map(|port| format!("tcp dport {port} "))).collect()
}

fn matches(traffic: &Traffic, field: &str) -> Vec<String> {
    let Some(peers) = &traffic.peers else { return vec![String::new()] };
    let (v4, v6): (Vec<_>, Vec<_>) =
        IpNet::aggregate(peers).into_iter().partition(|peer| peer.addr().is_ipv4());
    let families = [("ip", v4), ("ip6", v6)].into_iter().filter(|(_, peers)| !peers.is_empty());
    families
        .map(|(family, peers)| {
            format!(
                "{family} {field} {{ {} }}",
                Vec::from_iter(peers.iter().map(IpNet::to_string)).join(", ")
            )
        })
        .collect()
}

/// Without a listener, the packets pass.
pub fn add_queue(job: &Job, number: u16) -> Result<()> {
    let rule = queue_rule(job, number);
    for program in iptables(job) {
        mangle(program, &format!("-I PREROUTING {rule}"))?;
        mangle(program, &format!("-I POSTROUTING {rule}"))?;
    }
    Ok(())
}

pub fn hits(job: &Job) -> Result<u64> {
    let listed: Value = serde_json::from_str(&nft(&format!("list counter inet {} hits", name(job)))?)?;
    listed["nftables"][1]["counter"]["packets"].as_u64().context("read the counter of nftables")
}

/// Lets the rules stop matching. Removing them would drop the packets that are still queued.
pub fn disarm(job: &Job) -> Result<()> {
    nft(&format!("flush set inet {} live", name(job))).map(drop)
}

pub fn remove(job: &Job) -> Result<()> {
    nft(&format!("add table inet {0}; delete table inet {0}", name(job))).map(drop)
}

pub fn remove_queue(job: &Job) -> Result<()> {
    for program in iptables(job) {
        let listed = unless_missing(mangle(program, "-S"))?.unwrap_or_default();
        // A pod with NET_ADMIN can write rules too, so only numbers are taken from the list.
        for line in listed.lines().filter(|line| line.contains(&name(job))) {
            let word_after = |flag| line.split(' ').skip_while(|word| *word != flag).nth(1);
            let chain = if word_after("-A") == Some("PREROUTING") { "PREROUTING" } else { "POSTROUTING" };
            let number = word_after("--queue-num")
                .and_then(|word| word.parse().ok())
                .context("read a rule of iptables")?;
            mangle(program, &format!("-D {chain} {}", queue_rule(job, number)))?;
        }
    }
    Ok(())
}

/// The bit that sends a packet to this queue.
pub fn mark(queue: u16) -> u32 {
    1 << (24 + queue % 8)
}

fn queue_rule(job: &Job, number: u16) -> String {
    let (mark, name) = (mark(number), name(job));
    format!(
        "-m mark --mark {mark}/{mark} -m comment --comment {name} -j NFQUEUE --queue-num {number} --queue-bypass"
    )
}

fn name(job: &Job) -> String {
    format!("balsa_chaos_{:016x}", job.id)
}

fn iptables(job: &Job) -> &[&str] {
    if job.has_ipv6 { &["iptables", "ip6tables"] } else { &["iptables"] }
}

fn mangle(program: &str, line: &str) -> Result<String> {
    run(Command::new(program).args(["-w", "5", "-t", "mangle"]).args(line.split(' ')))
}

fn nft(line: &str) -> Result<String> {
    run(Command::new("nft").args(["--json", line]))
}

/// Returns `None` if the program is not installed.
pub fn unless_missing(output: Result<String>) -> Result<Option<String>> {
    match output {
        Err(error) if error.downcast_ref().map(std::io::Error::kind) == Some(ErrorKind::NotFound) => Ok(None),
        output => output.map(Some),
    }
}

pub fn run(command: &mut Command) -> Result<String> {
    let program = command.get_program().display().to_string();
    let output = command.output().with_context(|| format!("start {program} (install it on the node)"))?;
    ensure!(
        output.status.success(),
        "{program} failed: {:.300}",
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
