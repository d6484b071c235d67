//! The fault `api`, which strikes one client of the API.

use anyhow::{Result, ensure};
use balsa_base::client_faults::{ClientEffect, ClientFault};

use super::spec::faults::ApiFault;
use crate::limits::LATENCY;

impl ApiFault {
    pub fn check(&self) -> Result<()> {
        let Self { effect, user, latency, nth, times, .. } = self;
        ensure!(
            self.service_account.is_some() != user.is_some(),
            "give either `serviceAccount`, a name in this namespace, or `user`"
        );
        ensure!(
            user.as_ref().is_none_or(|user| !user.starts_with("balsa:")),
            "Balsa's own users cannot be struck, since they run the experiment"
        );
        ensure!(
            latency.is_some() == (*effect == ClientEffect::Slow),
            "`latency` and the effect `slow` go together"
        );
        ensure!(
            latency.is_none_or(|latency| latency.0 <= LATENCY),
            "a request can be delayed by {LATENCY:?} at most"
        );
        ensure!(
            (self.pods.is_some() || self.names.is_some()) == self.kills(),
            "`pods` or `names` and the effect `kill` go together"
        );
        ensure!(
            !matches!(effect, ClientEffect::StalledWatch | ClientEffect::Unreachable)
                || nth.or(*times).is_none(),
            "this effect holds all watches: leave out `nth` and `times`"
        );
        ensure!(!self.kills() || times.is_none(), "`kill` happens once: leave out `times`");
        ensure!(
            *effect != ClientEffect::StaleCache || (nth.is_some() && times.is_none()),
            "`staleCache` follows one write: give `nth`, and leave out `times`"
        );
        Ok(())
    }

    pub fn kills(&self) -> bool {
        self.effect == ClientEffect::Kill
    }

    pub fn resolve(&self, namespace: &str) -> ClientFault {
        let account =
            self.service_account.as_ref().map(|name| format!("system:serviceaccount:{namespace}:{name}"));
        ClientFault {
            user: account.or(self.user.clone()).unwrap_or_default(),
            effect: self.effect,
            resources: self.resources.iter().map(|name| name.to_ascii_lowercase()).collect(),
            namespace: self.in_namespace.clone(),
            after: self.nth.map_or(0, |nth| nth.get() - 1),
            times: self.times.map(u64::from).or(self.nth.map(|_| 1)),
            latency: self.latency.unwrap_or_default().0,
        }
    }

    pub fn describe(&self, namespace: &str) -> String {
        let effect = serde_json::json!(self.effect);
        let effect = if self.kills() { "a last write" } else { effect.as_str().unwrap_or_default() };
        format!("{effect} for {:.300}", self.resolve(namespace).user)
    }
}
