//! Elects the one node that answers for an address, by ARP alone. Free of I/O.
//!
//! ```text
//!  start ──► Probing ──no answer to 4 + rank probes──► Holding (announces each second)
//!             │   ▲                                      │
//!     another │   │ 2 s of silence                       │ another answers,
//!     answers ▼   │                                      │ and has the lower MAC address
//!            Standby ◄───────────────────────────────────┘
//! ```
//! A node that is cut off from the apiserver has a stale view, and takes nothing. If it is the holder, it becomes the last resort:
//! it still answers clients, but looks dead to the other candidates, and yields to any. So an outage of the control plane takes no
//! address down.
//!
//! Time is counted in ticks, so a process that stood still probes before it takes anything. A machine outside the cluster that
//! uses the address answers the probes too, and keeps it.

use std::net::Ipv4Addr;
use std::time::Duration;

use tracing::{info, warn};

use super::arp::{Arp, Mac};

pub const TICK: Duration = Duration::from_millis(250);
const ANNOUNCE_TICKS: usize = 4;
const SILENCE_TICKS: usize = 8;
const PROBES: usize = 4;
/// Bounds the extra wait to one second. Candidates of a higher rank may start together, and then one of them yields.
const RANK_MAX: usize = 4;

pub struct Election {
    mac: Mac,
    address: Ipv4Addr,
    state: State,
    /// Since the state was entered.
    ticks: usize,
    /// The last other machine that answered, so that it is logged once.
    other: Option<Mac>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Probing,
    Holding,
    LastResort,
    Standby,
}

impl Election {
    pub fn new(mac: Mac, address: Ipv4Addr) -> Self {
        Self { mac, address, state: State::Probing, ticks: 0, other: None }
    }

    /// `rank` is the number of candidates that go before this one.
    pub fn tick(&mut self, rank: usize) -> Option<Arp> {
        if self.state == State::Standby && self.ticks >= SILENCE_TICKS {
            self.enter(State::Probing);
        } else if self.state == State::LastResort {
            self.enter(State::Holding);
        } else if self.state == State::Probing && self.ticks >= PROBES + rank.min(RANK_MAX) {
            info!(address = %self.address, "answering for a load balancer address");
            self.other = None;
            self.enter(State::Holding);
        }
        let is_due = self.ticks.is_multiple_of(ANNOUNCE_TICKS);
        self.ticks += 1;
        match self.state {
            State::Probing => Some(Arp::probe(self.mac, self.address)),
            State::Holding => is_due.then(|| Arp::announcement(self.mac, self.address)),
            State::Standby | State::LastResort => None,
        }
    }

    /// Takes the place of a tick while the apiserver is out of reach.
    pub fn cut_off(&mut self) {
        if self.state == State::Holding {
            warn!(address = %self.address, "the apiserver is out of reach; answering only as a last resort");
            self.state = State::LastResort;
        }
        self.ticks = 0;
    }

    /// Returns the reply, if one is owed.
    pub fn hear(&mut self, arp: &Arp) -> Option<Arp> {
        let (mac, sender) = arp.sender;
        let is_holding = self.state == State::Holding;
        if mac == self.mac {
            return None;
        }
        if sender != self.address {
            let answers = is_holding || (self.state == State::LastResort && !sender.is_unspecified());
            return (answers && arp.is_request && arp.target.1 == self.address).then(|| arp.reply(self.mac));
        }
        if self.other.replace(mac) != Some(mac) {
            let mac = mac.map(|byte| format!("{byte:02x}")).join(":");
            info!(address = %self.address, mac, "another machine answers for a load balancer address");
        }
        // A holder that stays announces at its next tick, which corrects the neighbours' caches.
        self.enter(if is_holding && self.mac < mac { State::Holding } else { State::Standby });
        None
    }

    fn enter(&mut self, state: State) {
        (self.state, self.ticks) = (state, 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);

    /// Lets time pass on one link, whose nodes are ranked by position. Returns those that then answer a client.
    fn after(ticks: usize, nodes: &mut [Election]) -> Vec<u8> {
        for _ in 0..ticks {
            let mut frames: Vec<_> =
                nodes.iter_mut().enumerate().filter_map(|(rank, node)| node.tick(rank)).collect();
            while let Some(frame) = frames.pop() {
                frames.extend(nodes.iter_mut().filter_map(|node| node.hear(&frame)));
            }
        }
        let request =
            Arp { is_request: true, sender: ([9; 6], [10, 0, 0, 9].into()), target: ([0; 6], ADDRESS) };
        nodes.iter_mut().filter_map(|node| node.hear(&request)).map(|reply| reply.sender.0[0]).collect()
    }

    fn node(number: u8) -> Election {
        Election::new([number; 6], ADDRESS)
    }

    #[test]
    fn one_node_answers_until_it_dies_and_a_newcomer_does_not_displace_the_next() {
        let mut nodes = [1, 2, 3].map(node);
        assert!(after(4, &mut nodes).is_empty());
        assert!((0..40).all(|_| after(1, &mut nodes) == [1]));
        assert_eq!(after(13, &mut nodes[1..]), [2]);
        nodes[0] = node(1);
        assert!((0..40).all(|_| after(1, &mut nodes) == [2]));
    }

    #[test]
    fn a_holder_that_is_cut_off_answers_clients_until_any_other_node_takes_over() {
        let mut nodes = [1, 2].map(node);
        assert_eq!(after(5, &mut nodes), [1]);
        nodes[0].cut_off();
        assert_eq!(after(0, &mut nodes), [1]);
        assert_eq!(after(40, &mut nodes), [1], "it holds again when the apiserver is back");
        nodes[0].cut_off();
        assert_eq!(nodes[0].hear(&Arp::probe([2; 6], ADDRESS)), None);
        nodes[0].hear(&Arp::announcement([2; 6], ADDRESS));
        assert!(after(0, &mut nodes[..1]).is_empty());
    }

    #[test]
    fn one_of_two_holders_yields_within_a_second_when_a_split_link_heals() {
        let mut nodes = [2, 1].map(node);
        assert_eq!((after(5, &mut nodes[..1]), after(7, &mut nodes[1..])), (vec![2], vec![1]));
        assert_eq!(after(4, &mut nodes), [1]);
    }
}
