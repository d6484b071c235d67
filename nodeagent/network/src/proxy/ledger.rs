//! The routes of all Services in one family, and those that changed since the last transaction. Pure.
//!
//! Services may claim the same front, since anybody can name an external IP. A ClusterIP wins, and then the first name.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::model::{Change, Front, Route};

#[derive(Default)]
pub struct Ledger {
    fronts: BTreeMap<Arc<str>, Vec<Front>>,
    claims: BTreeMap<Front, Vec<Arc<Route>>>,
    /// The winner of each touched front as of the last [`Ledger::take_change`].
    before: BTreeMap<Front, Option<Arc<Route>>>,
}

impl Ledger {
    /// Replaces the routes of one Service.
    pub fn set(&mut self, service: &Arc<str>, routes: Vec<Arc<Route>>) {
        for front in self.fronts.remove(service).into_iter().flatten() {
            let claims = self.touch(front);
            claims.retain(|route| route.service != *service);
            if claims.is_empty() {
                self.claims.remove(&front);
            }
        }
        if !routes.is_empty() {
            self.fronts.insert(service.clone(), routes.iter().map(|route| route.front).collect());
        }
        for route in routes {
            self.touch(route.front).push(route);
        }
    }

    pub fn take_change(&mut self) -> Change {
        let mut change = Change::default();
        for (front, old) in std::mem::take(&mut self.before) {
            let new = self.route(&front);
            if old != new {
                change.old.extend(old);
                change.new.extend(new);
            }
        }
        change
    }

    pub fn route(&self, front: &Front) -> Option<Arc<Route>> {
        winner(self.claims.get(front)?)
    }

    pub fn routes(&self) -> Vec<Arc<Route>> {
        self.claims.values().filter_map(|claims| winner(claims)).collect()
    }

    fn touch(&mut self, front: Front) -> &mut Vec<Arc<Route>> {
        let claims = self.claims.entry(front).or_default();
        self.before.entry(front).or_insert_with(|| winner(claims));
        claims
    }
}

fn winner(claims: &[Arc<Route>]) -> Option<Arc<Route>> {
    claims.iter().min_by_key(|route| (route.is_external, &route.service)).cloned()
}
