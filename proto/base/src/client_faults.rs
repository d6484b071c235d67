//! The faults that are in force against clients of one API server. The server asks here, and applies the effects.
//!
//! They live only in its memory, and each lasts as long as its [`Armed`] guard.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::watch;

/// They are struck only by name, so that leader election goes on and writes can be counted.
const BACKGROUND: [&str; 2] = ["leases", "events"];

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClientFault {
    pub user: String,
    pub effect: ClientEffect,
    /// Plurals, with or without their group.
    pub resources: Vec<String>,
    /// Requests in other namespaces pass.
    pub namespace: Option<String>,
    /// So many requests pass before the first is struck.
    pub after: u64,
    pub times: Option<u64>,
    pub latency: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ClientEffect {
    StalledWatch,
    /// From one write on, the watches of its resource stand still.
    StaleCache,
    /// Watches stand still, and other requests get no answer.
    Unreachable,
    StaleList,
    Gone,
    Conflict,
    TooManyRequests,
    Slow,
    LostAnswer,
    /// A write is applied. Its answer and all later requests are held until the fault ends.
    Kill,
}

#[derive(Clone, Default)]
pub struct ClientFaults(watch::Sender<Vec<Arc<InForce>>>);

pub struct InForce {
    pub fault: ClientFault,
    /// The store's revision when the fault was ordered.
    pub revision: u64,
    /// The group and the resource that [`ClientEffect::StaleCache`] has struck.
    stale: OnceLock<(String, String)>,
    seen: AtomicU64,
    struck: AtomicU64,
}

pub struct Armed {
    all: ClientFaults,
    own: Arc<InForce>,
}

/// The faults against one user's access to one resource, now and later.
#[derive(Clone)]
pub struct Tap {
    all: watch::Receiver<Vec<Arc<InForce>>>,
    user: String,
    namespace: String,
    group: String,
    resource: String,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Evidence {
    /// Zero means that the fault has struck nothing.
    pub count: u64,
    /// Names the unit of `count`, such as "packets dropped".
    pub unit: String,
}

impl Evidence {
    pub fn new(count: u64, unit: &str) -> Self {
        Self { count, unit: unit.to_owned() }
    }
}

impl ClientFaults {
    pub fn arm(&self, fault: ClientFault, revision: u64) -> Armed {
        let own =
            Arc::new(InForce { fault, revision, stale: OnceLock::new(), seen: 0.into(), struck: 0.into() });
        self.0.send_modify(|all| all.push(own.clone()));
        Armed { all: self.clone(), own }
    }

    pub fn aim_at(&self, user: &str) -> bool {
        self.0.borrow().iter().any(|one| one.fault.user == user)
    }

    pub fn tap(&self, user: &str, (group, resource): (&str, &str), namespace: &str) -> Tap {
        Tap {
            all: self.0.subscribe(),
            user: user.to_owned(),
            namespace: namespace.to_owned(),
            group: group.to_owned(),
            resource: resource.to_owned(),
        }
    }
}

impl InForce {
    /// Counts a request, and says whether it is struck.
    pub fn strikes(&self) -> bool {
        let past = self.seen.fetch_add(1, Relaxed).checked_sub(self.fault.after);
        let is_due = past.is_some_and(|past| self.fault.times.is_none_or(|times| past < times));
        self.struck.fetch_add(is_due.into(), Relaxed);
        is_due
    }
}

impl Armed {
    pub fn evidence(&self) -> Evidence {
        let unit = match self.own.fault.effect {
            ClientEffect::StalledWatch => "watches held events back",
            ClientEffect::StaleList => "lists were stale",
            ClientEffect::StaleCache => "writes hidden from the cache",
            ClientEffect::Unreachable => "requests held",
            ClientEffect::Gone => "watches ended",
            ClientEffect::Conflict | ClientEffect::TooManyRequests => "requests refused",
            ClientEffect::Slow => "requests delayed",
            ClientEffect::LostAnswer | ClientEffect::Kill => "answers lost",
        };
        Evidence::new(self.own.struck.load(Relaxed), unit)
    }
}

impl Drop for Armed {
    fn drop(&mut self) {
        self.all.0.send_modify(|all| all.retain(|one| !Arc::ptr_eq(one, &self.own)));
    }
}

impl Tap {
    pub fn find(&self, effect: ClientEffect) -> Vec<Arc<InForce>> {
        let is_named = |name: &String| {
            *name == self.resource || name.split_once('.') == Some((&self.resource, &self.group))
        };
        let covers = |names: &[String]| {
            names.iter().any(is_named)
                || (names.is_empty()
                    && (effect == ClientEffect::Unreachable || !BACKGROUND.contains(&self.resource.as_str())))
        };
        let applies = |one: &&Arc<InForce>| {
            one.fault.effect == effect
                && one.fault.user == self.user
                && covers(&one.fault.resources)
                && one
                    .fault
                    .namespace
                    .as_ref()
                    .is_none_or(|only| self.namespace.is_empty() || *only == self.namespace)
        };
        self.all.borrow().iter().filter(applies).cloned().collect()
    }

    /// Counts a request against each fault with this effect, and returns one that strikes it.
    pub fn strike(&self, effect: ClientEffect) -> Option<Arc<InForce>> {
        let mut found = self.find(effect);
        found.retain(|one| one.strikes());
        found.pop()
    }

    /// Counts a write before it is applied, so that its event cannot escape.
    pub fn hide_write(&self) {
        for one in self.find(ClientEffect::StaleCache).into_iter().filter(|one| one.strikes()) {
            one.stale.get_or_init(|| (self.group.clone(), self.resource.clone()));
        }
    }

    pub fn is_cache_stale(&self) -> bool {
        let is_own =
            |(group, resource): &(String, String)| *group == self.group && *resource == self.resource;
        self.find(ClientEffect::StaleCache).iter().any(|one| one.stale.get().is_some_and(is_own))
    }

    /// Whether the user has made its last write, and is about to be killed.
    pub fn is_doomed(&self) -> bool {
        let dooms = |one: &Arc<InForce>| {
            one.fault.effect == ClientEffect::Kill
                && one.fault.user == self.user
                && one.struck.load(Relaxed) > 0
        };
        self.all.borrow().iter().any(dooms)
    }

    /// Returns when a fault has begun or ended. Cancel-safe.
    pub async fn changed(&mut self) {
        if self.all.changed().await.is_err() {
            std::future::pending().await
        }
    }
}
