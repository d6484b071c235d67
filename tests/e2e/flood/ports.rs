//! The TCP ports on which some processes listen, from `/proc`.

use std::collections::BTreeSet;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use anyhow::{Context, Result};

const LISTEN: &str = "0A";

/// The addresses are those of the processes' network namespace, which has only IPv4. A wildcard becomes loopback.
pub fn listening(pids: &[u32]) -> Result<BTreeSet<SocketAddr>> {
    let mut found = BTreeSet::new();
    for pid in pids {
        let links =
            fs::read_dir(format!("/proc/{pid}/fd"))?.flatten().flat_map(|fd| fs::read_link(fd.path()));
        let sockets: BTreeSet<String> = links.map(|target| target.display().to_string()).collect();
        for table in ["tcp", "tcp6"] {
            for line in fs::read_to_string(format!("/proc/{pid}/net/{table}"))?.lines().skip(1) {
                // proc(5): the local address, the state and the inode.
                let fields: Vec<&str> = line.split_whitespace().collect();
                if fields[3] == LISTEN && sockets.contains(&format!("socket:[{}]", fields[9])) {
                    found.insert(address(fields[1]).with_context(|| format!("parse {line}"))?);
                }
            }
        }
    }
    Ok(found)
}

fn address(text: &str) -> Option<SocketAddr> {
    let (host, port) = text.split_once(':')?;
    let host = match u128::from_str_radix(host, 16).ok()? {
        0 => Ipv4Addr::LOCALHOST,
        host => u32::try_from(host).ok()?.to_ne_bytes().into(),
    };
    Some(SocketAddr::new(IpAddr::V4(host), u16::from_str_radix(port, 16).ok()?))
}
