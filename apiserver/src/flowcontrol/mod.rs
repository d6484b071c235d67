//! Queues requests under load (API Priority and Fairness).
//!
//! The first FlowSchema that matches a request names its priority level ([`class`], `matching`). A level has seats ([`level`],
//! `room`); requests that find none wait in fair queues (`queues`, `hand`), or are refused. The keeper follows the objects and
//! moves seats between levels (`keeper`, `levels`, `terms`, `demand`, `share`). `work` says how many seats a request takes.
//!
//! In: a request whose caller is known and whose body has arrived. Out: a [`Place`], to be held while the request is served; for
//! watches, until their initial state is sent. A request that finds room costs a comparison of words and a few atomics.
//! Source: KEP-1040 and k8s.io/apiserver 0.36 util/flowcontrol (behaviour, names of metrics, texts).

mod args;
pub mod class;
mod demand;
mod in_flight;
mod keeper;
pub mod level;
mod levels;
mod matching;
mod metrics;
mod pages;
mod queues;
mod retry_after;
mod room;
mod share;
mod terms;
mod watchers;
mod work;

#[cfg(test)]
mod flow_test;

use std::sync::Arc;

use arc_swap::ArcSwap;
use balsa_kinds::kinds::Kind;
use balsa_schema::error::{ApiError, GroupResource};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::cache::{Cache, ResourceCache, Size};
use crate::limits;
use crate::request::{RequestInfo, User};
use crate::sharing::Capacity;
use in_flight::{InFlight, Permit};
use levels::{Configuration, Levels};

pub use crate::compat::flowcontrol::*;
pub use args::{FlowControlArgs, FlowControlConfig};
pub use class::Class;
pub use keeper::Keeper;
pub use level::Seats;
pub use metrics::FlowMetrics;
pub use watchers::{Watched, Watchers};
pub use work::Listing;

/// Cheap handle.
#[derive(Clone)]
pub struct FlowControl {
    inner: Arc<Inner>,
}

struct Inner {
    cache: Cache,
    configuration: ArcSwap<Configuration>,
    /// In place of priority levels.
    in_flight: Option<InFlight>,
    watchers: Watchers,
    capacity: Capacity,
    /// For the keeper, which takes them.
    levels: Mutex<Option<Levels>>,
}

/// Of a request that is served. Dropping it lets in the next one.
pub enum Place {
    Seats(Seats),
    InFlight(Permit),
}

impl Place {
    /// For what needs none.
    pub fn free() -> Place {
        Place::InFlight(None)
    }
}

/// A request, as far as it matters here.
pub struct Asked<'a> {
    pub user: &'a User,
    pub info: &'a RequestInfo,
    /// None for plain paths.
    pub kind: Option<&'a Kind>,
    pub listing: Listing,
}

/// There is no room; the client may try again after as many seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TooMany {
    pub retry_after_seconds: u32,
}

/// Stock's text.
pub const TOO_MANY: &str = "Too many requests, please try again later.";

impl From<TooMany> for ApiError {
    fn from(refusal: TooMany) -> ApiError {
        ApiError::too_many_requests(TOO_MANY, refusal.retry_after_seconds)
    }
}

impl FlowControl {
    /// Until its [`Keeper`] runs, only the mandatory objects count.
    pub fn new(config: FlowControlConfig, cache: Cache, metrics: FlowMetrics) -> FlowControl {
        let mut levels = Levels::new(config.reading.saturating_add(config.writing), metrics);
        let inner = Inner {
            cache,
            configuration: ArcSwap::from_pointee(levels.configure(Vec::new(), Vec::new())),
            in_flight: (!config.is_fair).then(|| InFlight::new(config.reading, config.writing)),
            watchers: Watchers::default(),
            capacity: Capacity::default(),
            levels: Mutex::new(config.is_fair.then_some(levels)),
        };
        FlowControl { inner: Arc::new(inner) }
    }

    /// What requests share besides seats.
    pub(crate) fn capacity(&self) -> &Capacity {
        &self.inner.capacity
    }

    fn replace(&self, configuration: Arc<Configuration>) {
        self.inner.configuration.store(configuration);
    }

    /// None without priority and fairness.
    pub fn class_of(&self, user: &User, info: &RequestInfo) -> Option<Arc<Class>> {
        let is_fair = self.inner.in_flight.is_none();
        is_fair.then(|| self.inner.configuration.load().class_of(user, info).clone())
    }

    /// Waits for the request's turn, if it has to and may.
    pub async fn enter(&self, asked: &Asked<'_>) -> Result<Place, TooMany> {
        self.enter_class(self.class_of(asked.user, asked.info).as_ref(), asked).await
    }

    /// As `enter`, for a caller that has asked for the class already.
    pub async fn enter_class(&self, class: Option<&Arc<Class>>, asked: &Asked<'_>) -> Result<Place, TooMany> {
        if let Some(in_flight) = &self.inner.in_flight {
            let permit = in_flight.enter(asked.user, asked.info);
            return permit.map(Place::InFlight).ok_or(TooMany { retry_after_seconds: 1 });
        }
        let Some(class) = class else { return Ok(Place::free()) };
        let facts = Facts { flow: &self.inner, asked };
        let work = work::estimate(asked.info, asked.listing, class.level.most_seats(), &facts);
        let deadline = Instant::now() + limits::QUEUE_TIMEOUT;
        let entered = class.enter(asked.user, asked.info, work, deadline).await;
        entered.map(Place::Seats).map_err(|_| TooMany { retry_after_seconds: class.level.retry_after() })
    }

    /// Counts a watch until the result is dropped: writes are the dearer the more of them there are.
    pub fn count_watch(&self, resource: &GroupResource, namespace: &str, name: &str) -> Watched {
        self.inner.watchers.count(resource, namespace, name)
    }
}

struct Facts<'a> {
    flow: &'a Inner,
    asked: &'a Asked<'a>,
}

impl work::Facts for Facts<'_> {
    fn size(&self) -> Size {
        let resource = self.asked.kind.and_then(|kind| self.flow.cache.resource(kind));
        resource.as_deref().map(ResourceCache::size).unwrap_or_default()
    }

    fn watchers(&self) -> u32 {
        self.flow.watchers.interested(self.asked.info)
    }
}
