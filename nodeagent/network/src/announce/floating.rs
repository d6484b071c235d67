//! A floating address for a server on this machine. The candidates run the election of Services, but exclusively.
//!
//! In: when the server last proved that it reaches its majority. Out: ARP frames, and the address on `lo` of the holder.
//!
//! ```text
//!  0 s    the holder is killed, loses power or is cut off
//!  1.25 s the kernel has removed the address of a process that is dead or stands still
//!  2.1 s  a living holder has resigned; candidates that hear this probe at once
//!  2.2 s  to 2.7 s: the next holder has waited out the silence and its probes
//! ```
//! So there is at most one holder, unless two candidates both reach the majority but not each other.

use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};
use tokio_util::sync::CancellationToken;

use super::arp::{Arp, mac_text};
use super::election::{EXCLUSIVE_GAP_TICKS, Election, PROBES};
use super::link::{ArpSocket, INTERFACES_KEPT, Interface};
use super::local_address::{LIFETIME, LocalAddress, check_not_foreign};

/// How long one proof of health lets a machine hold the address.
pub const LEASE: Duration = Duration::from_secs(2);
const TICK: Duration = Duration::from_millis(100);
const _: () = assert!(LEASE.as_millis() + TICK.as_millis() < TICK.as_millis() * EXCLUSIVE_GAP_TICKS as u128);

pub struct Candidate {
    address: Ipv4Addr,
    socket: ArpSocket,
    interface: Interface,
    interfaces: (Vec<Interface>, Instant),
    election: Election,
    local: LocalAddress,
}

impl Candidate {
    /// An error says why this machine cannot hold the address.
    pub fn open(address: Ipv4Addr) -> io::Result<Self> {
        let interfaces = Interface::list()?;
        let interface = interface_for(&interfaces, address)?;
        Ok(Self {
            address,
            socket: ArpSocket::open()?,
            interface,
            interfaces: (interfaces, Instant::now()),
            election: Election::exclusive(interface.mac, address),
            local: LocalAddress::open(address)?,
        })
    }

    /// Probes the link, and returns the MAC address of a machine that uses the address.
    pub async fn other_holder(&self) -> io::Result<Option<String>> {
        let answer = || async {
            loop {
                let (arp, index) = self.socket.receive().await?;
                if index == self.interface.index() && arp.sender.1 == self.address {
                    return Ok(Some(mac_text(arp.sender.0)));
                }
            }
        };
        for _ in 0..PROBES {
            self.send(Some(Arp::probe(self.interface.mac, self.address)));
            if let Ok(answer) = timeout(TICK, answer()).await {
                return answer;
            }
        }
        Ok(None)
    }

    /// Takes part in the election until `stop`, and then hands the address over. Fails when the interface changes.
    pub async fn run(
        mut self,
        healthy_at: &watch::Receiver<Option<Instant>>,
        stop: &CancellationToken,
    ) -> io::Result<()> {
        let ended = stop.run_until_cancelled(self.serve(healthy_at)).await;
        self.resign().await?;
        ended.transpose().map(drop)
    }

    async fn serve(&mut self, healthy_at: &watch::Receiver<Option<Instant>>) -> io::Result<Infallible> {
        let (mut ticks, mut last_tick) = (interval(TICK), Instant::now());
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                _ = ticks.tick() => {
                    self.check_interface()?;
                    // Another machine may have taken over while this process stood still.
                    let has_stalled = std::mem::replace(&mut last_tick, Instant::now()).elapsed() > LIFETIME;
                    let is_healthy = healthy_at.borrow().is_some_and(|at| at.elapsed() < LEASE);
                    if is_healthy && !has_stalled { self.tick().await? } else { self.resign().await? }
                }
                received = self.socket.receive() => self.hear(received?).await?,
            }
        }
    }

    async fn tick(&mut self) -> io::Result<()> {
        let frame = self.election.tick(0);
        if frame.is_some() && self.election.is_holding() {
            self.local.renew().await?;
        }
        self.send(frame);
        Ok(())
    }

    async fn resign(&mut self) -> io::Result<()> {
        let notice = self.election.resign();
        if notice.is_some() {
            self.local.remove().await?;
        }
        self.send(notice);
        Ok(())
    }

    async fn hear(&mut self, (arp, index): (Arp, usize)) -> io::Result<()> {
        // The kernel uses the address on every interface, and two of them may share the link.
        if index != self.interface.index() || self.interfaces.0.iter().any(|own| own.mac == arp.sender.0) {
            return Ok(());
        }
        let was_holding = self.election.is_holding();
        // The kernel replies too, unless `arp_ignore` is set.
        let reply = self.election.hear(&arp);
        self.send(reply);
        if was_holding && !self.election.is_holding() {
            self.local.remove().await?;
        }
        Ok(())
    }

    fn check_interface(&mut self) -> io::Result<()> {
        if self.interfaces.1.elapsed() > INTERFACES_KEPT {
            self.interfaces = (Interface::list()?, Instant::now());
            if interface_for(&self.interfaces.0, self.address)? != self.interface {
                return Err(io::Error::other("its network interface has changed"));
            }
        }
        Ok(())
    }

    fn send(&self, frame: Option<Arp>) {
        if let Some(arp) = frame {
            self.socket.send(&arp, &self.interface);
        }
    }
}

/// Removes the address that a killed process has left, before its lifetime ends.
pub async fn remove(address: Ipv4Addr) -> io::Result<()> {
    LocalAddress::open(address)?.remove().await
}

fn interface_for(all: &[Interface], address: Ipv4Addr) -> io::Result<Interface> {
    check_not_foreign(address)?;
    Interface::facing(all, address).filter(|interface| interface.has_host(address)).ok_or_else(|| {
        io::Error::other(
            "it is not a host address in the subnet of a running Ethernet interface: choose one in the control planes' subnet",
        )
    })
}
