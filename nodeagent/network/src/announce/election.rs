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
//! An *exclusive* election has no last resort and no ranks. It starts in Standby, its holder resigns before the silence is over,
//! and of two candidates that probe together only the one with the lower MAC address goes on.
//!
//! Time is counted in ticks, so a process that stood still probes before it takes anything. A machine outside the cluster that
//! uses the address answers the probes too, and keeps it.

use std::net::Ipv4Addr;
use std::time::Duration;

use tracing::{info, warn};

use super::arp::{Arp, Mac, mac_text};

pub const TICK: Duration = Duration::from_millis(250);
const ANNOUNCE_TICKS: usize = 4;
const SILENCE_TICKS: usize = 8;
const EXCLUSIVE_SILENCE_TICKS: usize = 22;
pub const PROBES: usize = 4;
/// The least time between the failure of an exclusive holder and the start of the next.
pub const EXCLUSIVE_GAP_TICKS: usize = EXCLUSIVE_SILENCE_TICKS + PROBES - ANNOUNCE_TICKS;
/// Bounds the extra wait to one second. Candidates of a higher rank may start together, and then one of them yields.
const RANK_MAX: usize = 4;

pub struct Election {
    mac: Mac,
    address: Ipv4Addr,
    is_exclusive: bool,
    state: State,
    /// Since the state was entered.
    ticks: usize,
    /// The last other machine that answered.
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
        Self { mac, address, is_exclusive: false, state: State::Probing, ticks: 0, other: None }
    }

    pub fn exclusive(mac: Mac, address: Ipv4Addr) -> Self {
        Self { is_exclusive: true, state: State::Standby, ..Self::new(mac, address) }
    }

    pub fn is_holding(&self) -> bool {
        self.state == State::Holding
    }

    /// `rank` is the number of candidates that go before this one.
    pub fn tick(&mut self, rank: usize) -> Option<Arp> {
        let silence = if self.is_exclusive { EXCLUSIVE_SILENCE_TICKS } else { SILENCE_TICKS };
        if self.state == State::Standby && self.ticks >= silence {
            self.enter(State::Probing);
        } else if self.state == State::LastResort {
            self.enter(State::Holding);
        } else if self.state == State::Probing && self.ticks >= PROBES + rank.min(RANK_MAX) {
            info!(address = %self.address, "answering for a floating address");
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

    /// Takes the place of a tick while an exclusive candidate is unfit. A holder returns a probe, which tells the others.
    pub fn resign(&mut self) -> Option<Arp> {
        let notice = self.is_holding().then(|| Arp::probe(self.mac, self.address));
        if self.state == State::Standby {
            self.ticks += 1;
        } else {
            self.enter(State::Probing);
        }
        notice.inspect(|_| info!(address = %self.address, "no longer answering for a floating address"))
    }

    /// Returns the reply, if one is owed.
    pub fn hear(&mut self, arp: &Arp) -> Option<Arp> {
        let (mac, sender) = arp.sender;
        let is_holding = self.is_holding();
        if mac == self.mac {
            return None;
        }
        if self.is_exclusive && !is_holding && *arp == Arp::probe(mac, self.address) {
            let has_resigned = self.other.take_if(|holder| *holder == mac).is_some();
            if has_resigned || (self.state == State::Probing && mac < self.mac) {
                self.enter(State::Probing);
            }
        }
        if sender != self.address {
            let answers = is_holding || (self.state == State::LastResort && !sender.is_unspecified());
            return (answers && arp.is_request && arp.target.1 == self.address).then(|| arp.reply(self.mac));
        }
        if self.other.replace(mac) != Some(mac) {
            let mac = mac_text(mac);
            info!(address = %self.address, mac, "another machine answers for a floating address");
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
            let mut frames: Vec<_> = nodes
                .iter_mut()
                .enumerate()
                .filter_map(|(rank, node)| node.tick(if node.is_exclusive { 0 } else { rank }))
                .collect();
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
    fn exclusive_candidates_never_hold_together() {
        let mut nodes = [1, 3, 2].map(|number| Election::exclusive([number; 6], ADDRESS));
        let winners = |nodes: &mut [Election], ticks| {
            assert!((0..ticks).all(|_| after(1, nodes).is_empty()));
            // No candidate hears another's first announcement in time.
            nodes.iter_mut().for_each(|node| _ = node.tick(0));
            after(0, nodes)
        };
        assert_eq!(winners(&mut nodes, EXCLUSIVE_SILENCE_TICKS + PROBES), [1]);
        assert_eq!(after(ANNOUNCE_TICKS, &mut nodes), [1]);
        let notice = nodes[0].resign().unwrap();
        assert!(nodes.iter_mut().all(|node| node.hear(&notice).is_none()));
        assert_eq!(winners(&mut nodes[1..], PROBES), [2], "a resignation skips the silence");
        assert_eq!(after(40, &mut nodes), [2]);
        assert_eq!(winners(&mut nodes[..2], EXCLUSIVE_SILENCE_TICKS + PROBES), [1]);
    }

    #[test]
    fn one_of_two_holders_yields_within_a_second_when_a_split_link_heals() {
        let mut nodes = [2, 1].map(node);
        assert_eq!((after(5, &mut nodes[..1]), after(7, &mut nodes[1..])), (vec![2], vec![1]));
        assert_eq!(after(4, &mut nodes), [1]);
    }
}
