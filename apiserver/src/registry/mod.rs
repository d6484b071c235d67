//! Holds an immutable snapshot of the served kinds and their documents.
//!
//! A request loads it once, and everything that it does follows from that. [`crate::definitions`] is the one task that replaces it, from the
//! table of built-in kinds, the definitions in the cache, and what [`crate::aggregation`] knows of other API servers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwap;
use balsa_kinds::kinds::{self, Kind, Kinds};
use tokio::sync::watch;

use crate::backends::aggregated::Aggregated;
use crate::discovery::Discovery;
use crate::openapi::OpenApi;

pub use crate::compat::registry::*;
pub use balsa_kinds::priority::rank;

pub struct Registry {
    pub kinds: Kinds,
    /// The part of `kinds` that is compiled in; the same for the life of a server.
    pub builtin: Arc<Kinds>,
    pub discovery: Discovery,
    pub openapi: OpenApi,
    /// What other servers answer.
    pub aggregated: Arc<Aggregated>,
}

impl Registry {
    /// The stable kinds alone.
    pub fn builtin() -> Registry {
        Registry::with(Vec::new(), Arc::default(), None)
    }

    /// These built-in kinds alone.
    pub fn of(builtin: Kinds) -> Registry {
        Registry::new(Arc::new(builtin), Vec::new(), Arc::default(), None)
    }

    /// The built-in kinds of the previous registry, and others. Documents that stay the same are taken from it.
    pub fn with(
        custom: Vec<Arc<Kind>>,
        aggregated: Arc<Aggregated>,
        previous: Option<&Registry>,
    ) -> Registry {
        let stable = || Arc::new(Kinds::new(kinds::all().to_vec()));
        let builtin = previous.map_or_else(stable, |registry| registry.builtin.clone());
        Registry::new(builtin, custom, aggregated, previous)
    }

    fn new(
        builtin: Arc<Kinds>,
        mut custom: Vec<Arc<Kind>>,
        aggregated: Arc<Aggregated>,
        previous: Option<&Registry>,
    ) -> Registry {
        // An API service that somebody made for a version of a definition takes it over.
        custom.retain(|kind| aggregated.get(&kind.group, &kind.version).is_none());
        custom.sort_by_cached_key(|kind| (kind.group.clone(), rank(&kind.version), kind.plural.clone()));
        let kinds = Kinds::new(builtin.all().iter().cloned().chain(custom).collect());
        Registry {
            discovery: Discovery::new(&kinds, &aggregated),
            openapi: OpenApi::new(&kinds, aggregated.clone(), previous.map(|registry| &registry.openapi)),
            kinds,
            builtin,
            aggregated,
        }
    }
}

/// Where the present registry is found.
pub struct Current {
    registry: ArcSwap<Registry>,
    news: watch::Sender<()>,
    has_definitions: AtomicBool,
}

impl Current {
    pub fn new(registry: Registry) -> Current {
        Current {
            registry: ArcSwap::from_pointee(registry),
            news: watch::channel(()).0,
            has_definitions: AtomicBool::new(false),
        }
    }

    pub fn load(&self) -> Arc<Registry> {
        self.registry.load_full()
    }

    /// Whether the stored definitions and API services have been looked at since the server started.
    pub(crate) fn has_definitions(&self) -> bool {
        self.has_definitions.load(Ordering::Acquire)
    }

    pub(crate) fn note_definitions(&self) {
        self.has_definitions.store(true, Ordering::Release);
    }

    /// Told of each other registry.
    pub fn subscribe(&self) -> watch::Receiver<()> {
        self.news.subscribe()
    }

    pub(crate) fn replace(&self, registry: Registry) {
        self.registry.store(Arc::new(registry));
        self.news.send_replace(());
    }
}
