//! Keeps the kernel's rules of one family equal to its ledger, in any mode.

use std::collections::BTreeSet;
use std::sync::Arc;

use tracing::{info, warn};

use super::ledger::Ledger;
use super::model::{Change, Family, Front, Model, Protocol};
use super::nftables::Layout;
use super::settings::RuleConfig;
use super::tally::Tally;
use super::{DnsRedirect, Error, ProxyMode, conntrack, iptables, ipvs, nftables};

/// The mode that is in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backend {
    Nftables,
    Iptables,
    Ipvs,
}

impl Backend {
    /// Falls back to a mode that this machine has, and says so in one line.
    pub async fn choose(mode: ProxyMode) -> Result<Self, Error> {
        let nftables = nftables::probe().await;
        let (name, error) = match (mode, &nftables) {
            (ProxyMode::Iptables, _) => match iptables::probe().await {
                Ok(()) => return Ok(Self::Iptables),
                Err(error) => ("iptables", error),
            },
            (_, Err(error)) if iptables::probe().await.is_ok() => {
                warn!("nftables cannot hold the service rules ({error}); iptables serves the Services");
                return Ok(Self::Iptables);
            }
            (ProxyMode::Ipvs, Ok(())) => match ipvs::prepare().await {
                Ok(()) => return Ok(Self::Ipvs),
                Err(error) => ("ipvs", error),
            },
            (_, Err(Error::ToolMissing(_))) => return Err(Error::NftMissing),
            _ => return nftables.map(|()| Self::Nftables),
        };
        nftables?;
        warn!("proxy mode {name} is not available ({error}); nftables serves the Services");
        Ok(Self::Nftables)
    }
}

pub struct Dataplane {
    backend: Backend,
    config: RuleConfig,
    ledger: Ledger,
    kernel: Kernel,
    /// The UDP fronts whose flows are not reconciled yet.
    unsettled: BTreeSet<Front>,
}

enum Kernel {
    Unknown,
    /// A family gets no rules before it has a Service or the redirect of DNS.
    Empty,
    Written(Tally),
}

impl Dataplane {
    pub fn new(backend: Backend, config: RuleConfig) -> Self {
        Self {
            backend,
            config,
            ledger: Ledger::default(),
            kernel: Kernel::Unknown,
            unsettled: BTreeSet::new(),
        }
    }

    /// Takes the routes of this family from the plan of one Service.
    pub fn set(&mut self, service: &Arc<str>, model: &Model) {
        let routes = model.routes.values().filter(|route| self.config.family.has(route.front.address));
        let routes = routes.cloned().map(|route| match self.config.dns_redirect {
            Some(redirect) => redirect.applied_to(route),
            None => route,
        });
        self.ledger.set(service, routes.collect());
    }

    /// The Service that has this node port.
    pub fn node_port_owner(&self, protocol: Protocol, port: u16) -> Option<Arc<str>> {
        let front = Front { address: self.config.family.unspecified(), protocol, port };
        self.ledger.route(&front).map(|route| route.service.clone())
    }

    pub fn needs_rewrite(&self) -> bool {
        matches!(self.kernel, Kernel::Unknown)
    }

    /// After a failure, the next call rewrites the rules.
    pub async fn sync(&mut self) -> Result<(), Error> {
        let change = self.ledger.take_change();
        self.unsettled.extend(conntrack::touched(&change));
        self.kernel = match std::mem::replace(&mut self.kernel, Kernel::Unknown) {
            Kernel::Written(tally) => self.update(tally, &change).await?,
            Kernel::Empty if change.new.is_empty() => Kernel::Empty,
            Kernel::Empty | Kernel::Unknown => self.rewrite().await?,
        };
        if !self.unsettled.is_empty() {
            conntrack::reconcile(&self.config, &self.ledger, &std::mem::take(&mut self.unsettled)).await;
        }
        Ok(())
    }

    /// Makes the next sync a rewrite if another program has removed the rules.
    pub async fn check(&mut self) {
        if matches!(self.kernel, Kernel::Written(_)) && !self.is_in_place().await {
            warn!(family = ?self.config.family, "another program has removed the service rules; writing them again");
            self.kernel = Kernel::Unknown;
        }
    }

    async fn is_in_place(&self) -> bool {
        let family = self.config.family;
        match self.backend {
            Backend::Nftables => nftables::is_in_place(family).await,
            Backend::Iptables => iptables::is_in_place(family).await,
            Backend::Ipvs => {
                nftables::is_in_place(family).await
                    && ipvs::is_in_place(&self.config, &self.ledger.routes()).await
            }
        }
    }

    async fn update(&self, mut tally: Tally, change: &Change) -> Result<Kernel, Error> {
        if self.backend == Backend::Ipvs {
            ipvs::update(&self.config, &mut tally, change).await?;
        }
        match self.backend {
            Backend::Nftables | Backend::Ipvs => nftables::update(self.layout(), &mut tally, change).await?,
            Backend::Iptables => iptables::update(&self.config, &mut tally, change).await?,
        }
        Ok(Kernel::Written(tally))
    }

    /// The rules of another mode go only after ours are in place.
    async fn rewrite(&mut self) -> Result<Kernel, Error> {
        let (family, mut tally) = (self.config.family, Tally::default());
        let all = Change { old: Vec::new(), new: self.ledger.routes() };
        if all.new.is_empty() && self.config.dns_redirect.is_none() {
            return remove_except(None, family).await.map(|()| Kernel::Empty);
        }
        self.unsettled.extend(conntrack::touched(&all));
        self.unsettled.extend(self.config.dns_redirect.map(DnsRedirect::udp_front));
        if self.backend == Backend::Ipvs {
            ipvs::rewrite(&self.config, &mut tally, &all).await?;
        }
        match self.backend {
            Backend::Nftables | Backend::Ipvs => nftables::rewrite(self.layout(), &mut tally, &all).await?,
            Backend::Iptables => iptables::rewrite(&self.config, &mut tally, &all).await?,
        }
        if let Err(error) = remove_except(Some(self.backend), family).await {
            warn!(%error, "the service rules of another mode were not removed");
        }
        info!(mode = ?self.backend, ?family, fronts = all.new.len(), "service rules written");
        Ok(Kernel::Written(tally))
    }

    fn layout(&self) -> Layout<'_> {
        Layout { config: &self.config, has_ipvs: self.backend == Backend::Ipvs }
    }
}

/// Takes the rules of every mode away: services stop working on this node.
pub async fn remove() -> Result<(), Error> {
    remove_except(None, Family::V4).await.and(remove_except(None, Family::V6).await)
}

async fn remove_except(kept: Option<Backend>, family: Family) -> Result<(), Error> {
    let mut result = Ok(());
    if kept != Some(Backend::Ipvs) {
        result = ipvs::remove(family).await;
    }
    if kept != Some(Backend::Iptables) {
        result = result.and(iptables::remove(family).await);
    }
    if !matches!(kept, Some(Backend::Nftables | Backend::Ipvs)) {
        result = result.and(nftables::remove(family).await);
    }
    result
}
