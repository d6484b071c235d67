//! Tracks which other nodes take connections to one address. Free of I/O.
//!
//! A candidate answers each announcement of the holder with an offer, which counts its ready pods. Offers expire, so the holder
//! notices a failed node without the apiserver. A node of release 0.1 neither makes nor reads offers.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use super::arp::{Arp, Mac};

/// An offer survives the loss of the next one, which is due after four ticks.
const LIFETIME_TICKS: usize = 10;
/// The holder ignores further nodes until one of these leaves.
const NODES_MAX: usize = 64;

pub struct Offers {
    mac: Mac,
    address: Ipv4Addr,
    /// The pods that this node offers. Zero means that it neither makes nor accepts offers.
    pods: u8,
    /// The holder that has this node's offer.
    holder: Option<Mac>,
    received: BTreeMap<Mac, Offer>,
}

struct Offer {
    pods: u8,
    age_ticks: usize,
}

impl Offers {
    pub fn new(mac: Mac, address: Ipv4Addr) -> Self {
        Self { mac, address, pods: 0, holder: None, received: BTreeMap::new() }
    }

    /// Returns the withdrawal of this node's offer when `pods` falls to zero.
    pub fn tick(&mut self, pods: u8) -> Option<Arp> {
        self.pods = pods;
        self.received.retain(|_, offer| {
            offer.age_ticks += 1;
            pods > 0 && offer.age_ticks <= LIFETIME_TICKS
        });
        let holder = self.holder.take_if(|_| pods == 0)?;
        Some(Arp::offer(self.mac, 0, (holder, self.address)))
    }

    /// Returns this node's offer if the frame is an announcement.
    pub fn hear(&mut self, arp: &Arp) -> Option<Arp> {
        let (sender, [.., pods]) = (arp.sender.0, arp.sender.1.octets());
        let is_multicast = sender[0] & 1 == 1;
        if self.pods == 0 || sender == self.mac || is_multicast {
            return None;
        }
        if *arp == Arp::announcement(sender, self.address) {
            self.holder = Some(sender);
            return Some(Arp::offer(self.mac, self.pods, (sender, self.address)));
        }
        if *arp == Arp::offer(sender, pods, (self.mac, self.address)) {
            self.received.remove(&sender);
            if pods > 0 && self.received.len() < NODES_MAX {
                self.received.insert(sender, Offer { pods, age_ticks: 0 });
            }
        }
        None
    }

    /// The pods of each node, this one included. `None` if no other node offers any.
    pub fn pods_by_node(&self) -> Option<BTreeMap<Mac, u8>> {
        let others = self.received.iter().map(|(mac, offer)| (*mac, offer.pods));
        (!self.received.is_empty()).then(|| others.chain([(self.mac, self.pods)]).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);
    const HOLDER: Mac = [2; 6];
    const OTHER: Mac = [4; 6];

    fn after_an_offer() -> [Offers; 2] {
        let [mut holder, mut other] = [HOLDER, OTHER].map(|mac| Offers::new(mac, ADDRESS));
        assert_eq!([holder.tick(1), other.tick(3)], [None, None]);
        holder.hear(&other.hear(&Arp::announcement(HOLDER, ADDRESS)).unwrap());
        assert_eq!(holder.pods_by_node(), Some([(HOLDER, 1), (OTHER, 3)].into()));
        [holder, other]
    }

    #[test]
    fn a_node_without_pods_withdraws_its_offer() {
        let [mut holder, mut other] = after_an_offer();
        holder.hear(&other.tick(0).unwrap());
        assert_eq!(holder.pods_by_node(), None);
        assert_eq!([other.tick(0), other.hear(&Arp::announcement(HOLDER, ADDRESS))], [None, None]);
    }

    #[test]
    fn an_offer_expires() {
        let [mut holder, _] = after_an_offer();
        for _ in 0..=LIFETIME_TICKS {
            assert!(holder.pods_by_node().is_some());
            holder.tick(1);
        }
        assert_eq!(holder.pods_by_node(), None);
    }

    #[test]
    fn offers_are_bounded_and_never_name_a_multicast_address() {
        let [mut holder, _] = after_an_offer();
        for byte in 0..=u8::MAX {
            holder.hear(&Arp::offer([byte; 6], 1, (HOLDER, ADDRESS)));
        }
        let nodes = holder.pods_by_node().unwrap();
        assert_eq!(nodes.len(), NODES_MAX + 1);
        assert!(nodes.keys().all(|mac| mac[0].is_multiple_of(2)));
    }
}
