//! The watchers of a stream that the hub does not serve, and the pass that reads history for them.
//!
//! A pass takes the backlog to a blocking thread. Watchers that fall behind or are cancelled meanwhile are noted here, and the next
//! pass updates the backlog first.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use tokio::task::JoinHandle;

use super::finished;
use crate::backend::BackendError;
use crate::host;
use crate::mvcc::Mvcc;
use crate::watch::backlog::{Backlog, Follower};
use crate::watch::catch_up::{self, Pass};
use crate::watch::watcher::Token;

#[derive(Debug, Default)]
pub(super) struct Behind {
    tokens: BTreeSet<Token>,
    /// Behind, and not yet in the backlog.
    arrivals: BTreeMap<Token, Follower>,
    /// Cancelled, and still in the backlog.
    departures: Vec<Token>,
    /// Empty while a pass has it.
    backlog: Backlog,
    pass: Option<JoinHandle<(Backlog, Result<Pass, BackendError>)>>,
}

impl Behind {
    pub fn count(&self) -> usize {
        self.tokens.len()
    }

    pub fn contains(&self, token: Token) -> bool {
        self.tokens.contains(&token)
    }

    pub fn insert(&mut self, follower: Follower) {
        let token = follower.watcher.token;
        assert!(self.tokens.insert(token), "only a watcher that is not behind can fall behind");
        self.arrivals.insert(token, follower);
    }

    pub fn remove(&mut self, token: Token) {
        if self.tokens.remove(&token) && self.arrivals.remove(&token).is_none() {
            self.departures.push(token);
        }
    }

    /// Starts a pass, unless one is running or there is nothing to do.
    pub fn start(&mut self, mvcc: &Mvcc) {
        if self.pass.is_some() || (self.tokens.is_empty() && self.departures.is_empty()) {
            return;
        }
        let (mvcc, mut backlog) = (mvcc.clone(), take(&mut self.backlog));
        let (arrivals, departures) = (take(&mut self.arrivals), take(&mut self.departures));
        self.pass = Some(host::spawn_blocking(move || {
            departures.into_iter().for_each(|token| drop(backlog.remove(token)));
            arrivals.into_values().for_each(|follower| backlog.insert(follower));
            let pass = catch_up::pass(&mvcc, &mut backlog);
            (backlog, pass)
        }));
    }

    /// Waits for the running pass; safe to cancel. The watchers that it released are no longer behind. If the disk failed, returns
    /// all watchers that were behind, and none is any more.
    pub async fn passed(&mut self) -> Result<Pass, BTreeSet<Token>> {
        let (backlog, pass) = finished(&mut self.pass).await;
        let mut pass = pass.map_err(|error| {
            tracing::error!(error = &error as &dyn std::error::Error, "watchers cannot catch up");
            take(self).tokens
        })?;
        pass.released.retain(|follower| self.tokens.remove(&follower.watcher.token));
        // An empty backlog would keep the capacity of its tables.
        self.backlog = if backlog.oldest().is_some() { backlog } else { Backlog::default() };
        Ok(pass)
    }
}
