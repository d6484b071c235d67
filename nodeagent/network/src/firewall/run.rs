//! The task that keeps the openings in each firewall, also in one that starts or reloads later.

use std::collections::BTreeSet;
use std::time::Duration;

use balsa_base::backoff::Backoff;
use tokio::sync::watch;
use tokio::time::sleep;
use tracing::warn;

use super::survey::{Changes, Firewall, Iptables, Kind, firewalls};
use super::{Openings, firewalld, iptables};
use crate::proxy::{Error, tool};

const RETRY: Backoff = Backoff { first: Duration::from_secs(2), longest: Duration::from_secs(300) };

/// Remembers the firewalls that were given the current openings.
#[derive(Default)]
pub struct Opener {
    iptables: BTreeSet<Iptables>,
    has_firewalld: bool,
}

impl Opener {
    /// Leaves the rules in place when it is dropped.
    pub async fn run(mut self, mut wanted: watch::Receiver<Openings>) {
        let (changes, mut pause, mut told) = (Changes::watch(), None, String::new());
        let Ok(mut openings) = wanted.wait_for(|it| !it.own.is_empty()).await.map(|it| it.clone()) else {
            return;
        };
        loop {
            let problem = self.sync(&openings).await.err().map(|error| error.to_string());
            let has_failed_before = pause.is_some();
            pause = problem.as_ref().map(|_| pause.map_or(RETRY.first, |pause| RETRY.after(pause)));
            // One failure is normal while a firewall loads.
            if let Some(problem) = problem.filter(|problem| has_failed_before && *problem != told) {
                warn!("the host's firewall may drop pod traffic: {problem}");
                told = problem;
            }
            tokio::select! {
                () = changes.next() => {}
                () = sleep(pause.unwrap_or_default()), if pause.is_some() => {}
                Ok(()) = wanted.changed() => (self, openings) = (Self::default(), wanted.borrow().clone()),
            }
        }
    }

    /// A firewall that fails does not stop the others.
    pub async fn sync(&mut self, openings: &Openings) -> Result<(), Error> {
        let (found, mut result) = (firewalls().await?, Ok(()));
        for firewall in &found {
            if let Kind::Iptables(tools) = firewall.kind {
                let is_written = self.iptables.contains(&tools);
                let script =
                    iptables::repair(&firewall.filter, &openings.of_family(tools.is_ipv6), is_written);
                let loaded = load(tools, &script).await;
                self.iptables.extend(loaded.is_ok().then_some(tools));
                result = result.and(loaded);
            }
        }
        let listing = listing_of_firewalld(&found);
        if !self.has_firewalld && !listing.is_empty() {
            firewalld::open(openings, &listing).await?;
            self.has_firewalld = true;
        }
        result
    }
}

pub async fn remove() -> Result<(), Error> {
    let (found, mut result) = (firewalls().await?, super::util_chains::remove().await);
    for firewall in &found {
        if let Kind::Iptables(tools) = firewall.kind {
            result = result.and(load(tools, &iptables::removal(&firewall.filter)).await);
        }
    }
    result.and(firewalld::remove(&listing_of_firewalld(&found)).await)
}

fn listing_of_firewalld(found: &[Firewall]) -> String {
    found.iter().filter(|it| matches!(it.kind, Kind::Firewalld)).map(|it| it.listing.as_str()).collect()
}

async fn load(tools: Iptables, script: &str) -> Result<(), Error> {
    tool::load(tools.restore, "-w 5 --noflush", script).await
}
