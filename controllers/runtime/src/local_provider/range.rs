//! One value of `--load-balancer-range`.

use std::fmt;
use std::net::Ipv4Addr;
use std::ops::RangeInclusive;
use std::str::FromStr;

use ipnet::Ipv4Net;

/// "This network", loopback, link-local, and multicast with all above it.
const UNUSABLE: [&str; 4] = ["0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3"];

/// Parsed from `FIRST-LAST`, from one address, or from a CIDR, whose network and broadcast addresses are left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressRange {
    first: Ipv4Addr,
    last: Ipv4Addr,
}

impl AddressRange {
    pub fn addresses(self) -> RangeInclusive<Ipv4Addr> {
        self.first..=self.last
    }

    pub fn overlaps(self, network: Ipv4Net) -> bool {
        self.first <= network.broadcast() && network.network() <= self.last
    }

    fn parse(text: &str) -> Option<Self> {
        if let Ok(network) = text.parse::<Ipv4Net>() {
            return Some(Self { first: network.hosts().next()?, last: network.hosts().next_back()? });
        }
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        Some(Self { first: first.trim().parse().ok()?, last: last.trim().parse().ok()? })
    }
}

impl FromStr for AddressRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if text.contains(':') {
            return Err("the nodes' service proxy has no IPv6: give an IPv4 range".to_owned());
        }
        // 192.168.1.240/24 would otherwise give out the whole network, the router's address first.
        if let Some(network) = text.parse::<Ipv4Net>().ok().filter(|network| *network != network.trunc()) {
            return Err(format!("it does not begin its network: write {}, or FIRST-LAST", network.trunc()));
        }
        let range = Self::parse(text).filter(|range| range.first <= range.last);
        let range = range.ok_or("write a range like 192.168.1.240/28 or 192.168.1.240-192.168.1.250")?;
        match UNUSABLE.iter().find(|network| range.overlaps(network.parse().expect("a network"))) {
            Some(network) => {
                Err(format!("{network} is reserved: give unused addresses of the nodes' network"))
            }
            None => Ok(range),
        }
    }
}

impl fmt::Display for AddressRange {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}-{}", self.first, self.last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_is_understood_or_refused() {
        for (text, expected) in [
            ("10.0.0.240/28", "10.0.0.241-10.0.0.254"),
            (" 10.0.0.7/32 ", "10.0.0.7-10.0.0.7"),
            ("10.0.0.7", "10.0.0.7-10.0.0.7"),
            (" 10.0.0.7 - 10.0.1.2", "10.0.0.7-10.0.1.2"),
            ("10.0.0.240/24", "write 10.0.0.0/24"),
            ("10.0.0.7-10.0.0.6", "write a range"),
            ("10.0.0.7-9", "write a range"),
            ("fd00::/120", "no IPv6"),
            ("0.0.0.0/0", "reserved"),
        ] {
            let outcome = text.parse().map_or_else(|why| why, |range: AddressRange| range.to_string());
            assert!(outcome.contains(expected), "{text}: {outcome}");
        }
    }
}
