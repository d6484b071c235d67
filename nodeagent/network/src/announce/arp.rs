//! ARP for IPv4 in Ethernet frames (RFC 826), with the probes and announcements of RFC 5227.

use std::net::Ipv4Addr;

pub type Mac = [u8; 6];

pub const ETHER_TYPE: u16 = 0x0806;
pub const FRAME_BYTES: usize = 42;
/// Frame type, hardware type, protocol type, both address lengths, and the high byte of the operation.
const FIXED: [u8; 9] = [0x08, 0x06, 0, 1, 0x08, 0, 6, 4, 0];
const REQUEST: u8 = 1;
const REPLY: u8 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arp {
    pub is_request: bool,
    pub sender: (Mac, Ipv4Addr),
    pub target: (Mac, Ipv4Addr),
}

impl Arp {
    /// Asks whether the address is in use, and changes no neighbour's cache.
    pub fn probe(mac: Mac, address: Ipv4Addr) -> Self {
        Self { is_request: true, sender: (mac, Ipv4Addr::UNSPECIFIED), target: ([0; 6], address) }
    }

    /// A gratuitous request, which updates the neighbours' caches.
    pub fn announcement(mac: Mac, address: Ipv4Addr) -> Self {
        Self { is_request: true, sender: (mac, address), target: ([0; 6], address) }
    }

    /// Tells the holder of an address how many pods serve it on this node. The sender's address is `0.0.0.PODS`, which no host has.
    pub fn offer(mac: Mac, pods: u8, holder: (Mac, Ipv4Addr)) -> Self {
        Self { is_request: false, sender: (mac, Ipv4Addr::new(0, 0, 0, pods)), target: holder }
    }

    pub fn reply(&self, mac: Mac) -> Self {
        Self { is_request: false, sender: (mac, self.target.1), target: self.sender }
    }

    pub fn parse(frame: &[u8]) -> Option<Self> {
        let (operation, parties) = frame.get(12..FRAME_BYTES)?.strip_prefix(&FIXED)?.split_first()?;
        let party = |bytes: &[u8]| Some((*bytes.first_chunk()?, Ipv4Addr::from(*bytes.last_chunk::<4>()?)));
        let (sender, target) = (party(&parties[..10])?, party(&parties[10..])?);
        [REQUEST, REPLY].contains(operation).then_some(Self {
            is_request: *operation == REQUEST,
            sender,
            target,
        })
    }

    pub fn frame(&self) -> Vec<u8> {
        let (destination, operation) =
            if self.is_request { ([0xff; 6], REQUEST) } else { (self.target.0, REPLY) };
        let mut frame = [&destination[..], &self.sender.0, &FIXED, &[operation]].concat();
        for (mac, address) in [self.sender, self.target] {
            frame.extend(mac);
            frame.extend(address.octets());
        }
        frame
    }
}

pub fn mac_text(mac: Mac) -> String {
    mac.map(|byte| format!("{byte:02x}")).join(":")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_frame_is_read() {
        let reply = Arp::probe([1; 6], [10, 0, 0, 1].into()).reply([2; 6]);
        let frame = reply.frame();
        assert_eq!(Arp::parse(&frame), Some(reply));
        assert!((0..FRAME_BYTES).all(|length| Arp::parse(&frame[..length]).is_none()));
        assert_eq!(Arp::parse(&[0; 60]), None);
    }
}
