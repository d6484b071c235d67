//! Lists the ports on which programs of the host wait for packets. It reads `/proc`, because a trial bind could make theirs fail.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::net::IpAddr;

use tokio::fs::File;
use tokio::io::{AsyncBufReadExt, BufReader};

use super::Port;
use crate::proxy::Protocol;

/// The kernel's codes for a listening TCP socket and for a UDP socket without a peer.
const LISTENING: &str = "0A";
const UNCONNECTED: &str = "07";

/// Only sockets on all addresses or on one of `addresses` count.
pub async fn bound(addresses: &[IpAddr]) -> io::Result<BTreeSet<Port>> {
    let mut ports = BTreeSet::new();
    for (name, protocol, wanted) in [
        ("tcp", Protocol::Tcp, LISTENING),
        ("tcp6", Protocol::Tcp, LISTENING),
        ("udp", Protocol::Udp, UNCONNECTED),
        ("udp6", Protocol::Udp, UNCONNECTED),
    ] {
        let file = match File::open(format!("/proc/net/{name}")).await {
            // The kernel may have no IPv6.
            Err(error) if error.kind() == ErrorKind::NotFound && name.ends_with('6') => continue,
            opened => opened?,
        };
        let mut lines = BufReader::new(file).lines();
        while let Some(line) = lines.next_line().await? {
            let Some((address, number, state)) = parse(&line) else { continue };
            if state == wanted && (address.is_unspecified() || addresses.contains(&address)) {
                ports.insert(Port { protocol, number });
            } else if state != wanted && protocol == Protocol::Tcp {
                // The kernel lists listeners first, and a busy host has very many connections.
                break;
            }
        }
    }
    Ok(ports)
}

/// Returns the local address, the port and the state. An address is printed as 32-bit words in the host's byte order.
fn parse(line: &str) -> Option<(IpAddr, u16, &str)> {
    let mut fields = line.split_whitespace();
    let (hex, port) = fields.nth(1)?.split_once(':')?;
    let mut bytes = Vec::new();
    for start in (0..hex.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(hex.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    }
    let address = match <[u8; 4]>::try_from(&bytes[..]) {
        Ok(v4) => IpAddr::from(v4),
        Err(_) => IpAddr::from(<[u8; 16]>::try_from(&bytes[..]).ok()?).to_canonical(),
    };
    Some((address, u16::from_str_radix(port, 16).ok()?, fields.nth(1)?))
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpListener, UdpSocket};

    use super::*;

    #[tokio::test]
    async fn servers_on_the_address_count_and_clients_do_not() {
        // No other test uses these addresses.
        let (own, other) = (Ipv4Addr::new(127, 0, 52, 1), Ipv4Addr::new(127, 0, 52, 2));
        let listeners = [own.into(), own.to_ipv6_mapped().into(), other.into()]
            .map(|address: IpAddr| TcpListener::bind((address, 0)).unwrap());
        let sockets = [own, own].map(|address| UdpSocket::bind((address, 0)).unwrap());
        sockets[1].connect(sockets[0].local_addr().unwrap()).unwrap();
        let found = bound(&[own.into()]).await.unwrap();
        let has = |protocol, number| found.contains(&Port { protocol, number });
        assert_eq!(
            listeners.map(|it| has(Protocol::Tcp, it.local_addr().unwrap().port())),
            [true, true, false]
        );
        assert_eq!(sockets.map(|it| has(Protocol::Udp, it.local_addr().unwrap().port())), [true, false]);
    }
}
