//! Remembers which upstream servers do not answer, and says when each is due for a probe. No I/O.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::time::Instant;

use crate::limits::DNS_SERVER_TIMEOUT;

#[derive(Default)]
pub(super) struct Health {
    /// The servers that are down, each with the earliest time of its next probe.
    down: HashMap<SocketAddr, Instant>,
}

impl Health {
    /// Moves the servers that are down to the end, and forgets all that are not in the list.
    pub fn sort(&mut self, servers: &mut [SocketAddr]) {
        self.down.retain(|server, _| servers.contains(server));
        servers.sort_by_key(|server| self.down.contains_key(server));
    }

    pub fn failed(&mut self, server: SocketAddr, now: Instant) {
        self.down.entry(server).or_insert(now);
    }

    pub fn answered(&mut self, server: SocketAddr) {
        self.down.remove(&server);
    }

    /// The caller probes these servers. A server is due again only when its probe has timed out.
    pub fn take_due(&mut self, now: Instant) -> Vec<SocketAddr> {
        let due = self.down.iter_mut().filter(|(_, next)| **next <= now);
        due.map(|(server, next)| {
            *next = now + DNS_SERVER_TIMEOUT;
            *server
        })
        .collect()
    }
}
