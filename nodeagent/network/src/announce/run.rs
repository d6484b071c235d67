//! The task that runs one election for each address. It has no socket and no timer while this node is a candidate for none.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use super::arp::Arp;
use super::contact::Contact;
use super::election::{Election, TICK};
use super::link::{ArpSocket, INTERFACES_KEPT, Interface};
use super::offers::Offers;
use super::spread::{self, Device, Plan};
use crate::proxy::Balanced;

const RETRY: Duration = Duration::from_secs(5);

struct Announcer {
    socket: ArpSocket,
    interfaces: (Vec<Interface>, Instant),
    elections: BTreeMap<Ipv4Addr, Candidacy>,
    /// Addresses in no network of this machine, so that each is logged once.
    off_link: BTreeSet<Ipv4Addr>,
}

struct Candidacy {
    interface: Interface,
    election: Election,
    offers: Offers,
}

pub async fn run(mut balanced: watch::Receiver<Balanced>, contact: Contact, shutdown: CancellationToken) {
    let (plans, followed) = watch::channel(Plan::new());
    let work = async move {
        while balanced.wait_for(|balanced| !balanced.ranks().is_empty()).await.is_ok() {
            // This also retires the targets of an earlier process.
            plans.send_replace(Plan::new());
            let result = tokio::select! {
                result = serve(&balanced, &contact, &plans) => result,
                never = contact.keep() => match never {},
            };
            if let Err(error) = result {
                warn!(%error, "cannot answer ARP for load balancer addresses; the agent needs CAP_NET_RAW");
                sleep(RETRY).await;
            }
        }
    };
    shutdown.run_until_cancelled(futures::future::join(work, spread::follow(followed))).await;
}

/// Returns when no address is left.
async fn serve(
    balanced: &watch::Receiver<Balanced>,
    contact: &Contact,
    plans: &watch::Sender<Plan>,
) -> io::Result<()> {
    let mut announcer = Announcer::open()?;
    let mut ticks = interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            // After a pause of the process, the cutoff is checked before any frame is answered.
            biased;
            _ = ticks.tick() => {
                let ranks = balanced.borrow().ranks();
                let pods = balanced.borrow().offered_pods();
                announcer.tick(&ranks, contact)?;
                let plan = announcer.tick_offers(&pods, contact);
                if *plans.borrow() != plan {
                    plans.send_replace(plan);
                }
                if ranks.is_empty() {
                    return Ok(());
                }
            }
            received = announcer.socket.receive() => announcer.hear(received?),
        }
    }
}

impl Announcer {
    fn open() -> io::Result<Self> {
        let interfaces = (Interface::list()?, Instant::now());
        Ok(Self {
            socket: ArpSocket::open()?,
            interfaces,
            elections: BTreeMap::new(),
            off_link: BTreeSet::new(),
        })
    }

    fn tick(&mut self, ranks: &BTreeMap<Ipv4Addr, usize>, contact: &Contact) -> io::Result<()> {
        if self.interfaces.1.elapsed() > INTERFACES_KEPT {
            self.interfaces = (Interface::list()?, Instant::now());
        }
        self.off_link.retain(|address| ranks.contains_key(address));
        let mut previous = std::mem::take(&mut self.elections);
        for (&address, &rank) in ranks.iter().filter(|_| !contact.is_excluded()) {
            let Some(interface) = self.interface_for(address) else { continue };
            let running = previous.remove(&address).filter(|known| known.interface == interface);
            let mut candidacy = running.unwrap_or_else(|| Candidacy {
                interface,
                election: Election::new(interface.mac, address),
                offers: Offers::new(interface.mac, address),
            });
            if contact.is_cut_off() {
                candidacy.election.cut_off();
            } else if let Some(arp) = candidacy.election.tick(rank) {
                self.socket.send(&arp, &interface);
            }
            self.elections.insert(address, candidacy);
        }
        for (address, mut ended) in previous {
            info!(%address, "no longer a candidate for a load balancer address");
            if let Some(withdrawal) = ended.offers.tick(0) {
                self.socket.send(&withdrawal, &ended.interface);
            }
        }
        Ok(())
    }

    /// Returns where this node forwards new connections.
    fn tick_offers(&mut self, pods: &BTreeMap<Ipv4Addr, u8>, contact: &Contact) -> Plan {
        let mut plan = Plan::new();
        for (address, Candidacy { interface, offers, .. }) in &mut self.elections {
            let pods = pods.get(address).copied().filter(|_| !contact.is_cut_off());
            if let Some(withdrawal) = offers.tick(pods.unwrap_or(0)) {
                self.socket.send(&withdrawal, interface);
            }
            if let Some(nodes) = offers.pods_by_node() {
                let device = Device { index: interface.index(), mac: interface.mac };
                plan.entry(device).or_default().insert(*address, nodes);
            }
        }
        plan
    }

    fn interface_for(&mut self, address: Ipv4Addr) -> Option<Interface> {
        let interface = Interface::facing(&self.interfaces.0, address);
        if interface.is_none() && self.off_link.insert(address) {
            warn!(%address, "no running Ethernet interface is in this address's network: check --load-balancer-range");
        }
        interface
    }

    fn hear(&mut self, (arp, index): (Arp, usize)) {
        for address in BTreeSet::from([arp.sender.1, arp.target.1]) {
            if let Some(Candidacy { interface, election, offers }) = self.elections.get_mut(&address)
                && interface.index() == index
                && let Some(reply) = election.hear(&arp).or_else(|| offers.hear(&arp))
            {
                self.socket.send(&reply, interface);
            }
        }
    }
}
