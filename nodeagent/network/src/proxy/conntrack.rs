//! Deletes the UDP flows that lead to no serving endpoint of their front.
//!
//! DNAT decides once per flow, and a UDP flow lives as long as packets come. Without this, a client that keeps its socket
//! would talk to a dead pod for ever, or to nothing if it began before the rules were there.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::timeout;
use tracing::{debug, warn};

use super::ledger::Ledger;
use super::model::{Change, Front, Protocol};
use super::settings::RuleConfig;
use super::{Error, tool};

/// The UDP fronts that are new or gone, or whose endpoints changed.
pub fn touched(change: &Change) -> impl Iterator<Item = Front> {
    change
        .old
        .iter()
        .chain(&change.new)
        .map(|route| route.front)
        .filter(|front| front.protocol == Protocol::Udp)
}

/// Compares the kernel's flows to `fronts` with the ledger. The rules must be in place, or the flows would come back.
pub async fn reconcile(config: &RuleConfig, ledger: &Ledger, fronts: &BTreeSet<Front>) {
    match timeout(tool::DEADLINE, delete_stale(config, ledger, fronts)).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => {
            static TOLD: std::sync::Once = std::sync::Once::new();
            TOLD.call_once(
                || warn!(%error, "UDP clients keep talking to endpoints that are gone until they pause"),
            );
        }
        Err(_) => warn!("conntrack did not end; stale UDP flows may be left"),
    }
}

async fn delete_stale(config: &RuleConfig, ledger: &Ledger, fronts: &BTreeSet<Front>) -> Result<(), Error> {
    let udp = format!("-p udp -f {}", config.family.pick("ipv4", "ipv6"));
    let mut own = balsa_base::task::spawn_blocking(own_addresses).await.unwrap_or_default();
    own.retain(|address| {
        !address.is_loopback() && config.node_port_ranges.iter().any(|range| range.contains(address))
    });
    let mut child = tool::start("conntrack", &format!("-L {udp}"))?;
    let mut lines = BufReader::new(child.stdout.take().expect("stdout is piped")).lines();
    let mut stale = BTreeSet::new();
    while let Ok(Some(line)) = lines.next_line().await {
        let Some((asked, answering)) = parse(&line) else { continue };
        let exact = Front { address: asked.ip(), protocol: Protocol::Udp, port: asked.port() };
        let node_port =
            own.contains(&asked.ip()).then(|| Front { address: config.family.unspecified(), ..exact });
        let candidates = || std::iter::once(exact).chain(node_port);
        let is_redirected =
            config.dns_redirect.is_some_and(|dns| dns.udp_front() == exact && dns.listener() == answering);
        if candidates().any(|front| fronts.contains(&front))
            && !candidates()
                .find_map(|front| ledger.route(&front))
                .map_or(is_redirected, |route| route.keeps(&answering))
        {
            stale.insert((asked, answering));
        }
    }
    if !child.wait().await.is_ok_and(|status| status.success()) {
        return Err(Error::Tool("conntrack", "it cannot list the flows".to_owned()));
    }
    for (asked, answering) in stale {
        let original = format!("--orig-dst {} --orig-port-dst {}", asked.ip(), asked.port());
        let reply = format!("--reply-src {} --reply-port-src {}", answering.ip(), answering.port());
        // This fails if the flows have ended meanwhile.
        let result = tool::run("conntrack", &format!("-D {udp} {original} {reply}"), "").await.map(drop);
        debug!(%asked, %answering, ?result, "deleted UDP flows");
    }
    Ok(())
}

/// Returns the original destination and the source of the replies.
fn parse(line: &str) -> Option<(SocketAddr, SocketAddr)> {
    let field = |name: &str, nth| line.split(' ').filter_map(|word| word.strip_prefix(name)).nth(nth);
    let end = |address, port, nth| {
        Some(SocketAddr::new(field(address, nth)?.parse().ok()?, field(port, nth)?.parse().ok()?))
    };
    end("dst=", "dport=", 0).zip(end("src=", "sport=", 1))
}

fn own_addresses() -> BTreeSet<IpAddr> {
    let addresses =
        nix::ifaddrs::getifaddrs().into_iter().flatten().filter_map(|interface| interface.address);
    addresses
        .filter_map(|any| {
            any.as_sockaddr_in().map(|v4| v4.ip().into()).or(any.as_sockaddr_in6().map(|v6| v6.ip().into()))
        })
        .collect()
}
