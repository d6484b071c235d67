//! Watch: one subscription over a resource's window, for either door.
//!
//! Contract: after the start, every event of the selection once, in revision order; an object that a change moves
//! into the selection is ADDED, one moved out is DELETED. A `Bookmark(r)` promises that everything up to r has
//! been given. `Gone` ends the subscription: it lagged so far behind that history left the window.
//!
//! States: initial objects (optional) → their end → following.
//! Nothing is queued: both are read, a batch at a time, when the subscriber has taken what came before.
//! An event after a quiet time is given at once. On a busy resource with many watchers, events gather for some milliseconds.

use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;
use smol_str::SmolStr;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::list::{caught_up, present_for};
use super::select::Selection;
use crate::cache::topics::Topic;
use crate::cache::{ApiObject, Cache, EventKind, ObjectEvent, Position, ResourceCache, ResourceSnapshot};
use crate::client_faults::WatchFaults;
use crate::flowcontrol::{Place, Watched};
use crate::pipeline::{Api, Target};
use crate::{conversion, limits};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Start {
    /// Events after this revision.
    After(u64),
    /// Events from now on.
    Newest,
    /// The present objects as ADDED, then events. The state is not older than `at_least`; None: the newest.
    State { at_least: Option<u64>, marks_end: bool },
}

/// What a subscriber is given.
pub enum Given {
    /// An object of the initial state.
    Initial(Arc<ApiObject>),
    /// The initial state is complete; it is that of the revision.
    InitialEnd(u64),
    /// A change, as this subscriber sees it.
    Event(EventKind, Arc<ObjectEvent>),
    /// An object or a change in another version than the stored one.
    Converted(EventKind, Arc<ApiObject>),
}

impl Given {
    /// What the subscriber is told of the object.
    pub fn kind(&self) -> EventKind {
        match self {
            Given::Initial(_) | Given::InitialEnd(_) => EventKind::Added,
            Given::Event(kind, _) | Given::Converted(kind, _) => *kind,
        }
    }

    /// For events that leave the selection: the state before, at the revision of the change.
    pub fn object(&self) -> Option<Arc<ApiObject>> {
        match self {
            Given::Initial(object) | Given::Converted(_, object) => Some(object.clone()),
            Given::InitialEnd(_) => None,
            Given::Event(EventKind::Deleted, event) if event.kind != EventKind::Deleted => self.before(),
            Given::Event(_, event) => Some(event.object.clone()),
        }
    }

    /// The selected state that an event replaces, at the revision of the event.
    fn before(&self) -> Option<Arc<ApiObject>> {
        let Given::Event(EventKind::Modified | EventKind::Deleted, event) = self else { return None };
        Some(Arc::new(event.previous.as_ref()?.deleted_at(event.revision())))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Gone;

pub struct Watcher {
    resource: Arc<ResourceCache>,
    selection: Selection,
    /// With one, other changes neither wake the watcher nor are read.
    topic: Option<Topic>,
    position: Position,
    /// The revision of the last event that was taken, or else of the start.
    reached: u64,
    news: watch::Receiver<u64>,
    /// None once it is out.
    initial: Option<Initial>,
    batch: Vec<Arc<ObjectEvent>>,
    /// Events gather until then.
    paused_until: Option<Instant>,
    /// None for one that is of no account to writes.
    _counted: Option<Watched>,
    faults: Option<Box<WatchFaults>>,
}

/// The state that a watch begins with.
struct Initial {
    snapshot: Arc<ResourceSnapshot>,
    /// Key of the last object given.
    after: Option<SmolStr>,
    /// The revision to tell at the end.
    end: Option<u64>,
    /// Gives back the request's place.
    _place: DropGuard,
}

pub async fn watch(
    api: &Api,
    target: &Target,
    selection: Selection,
    start: Start,
    place: Arc<Place>,
) -> Result<Watcher, ApiError> {
    let counted = counted(api, target, &selection);
    let mut watcher = open(api, target, selection, start, place).await?;
    (watcher._counted, watcher.faults) = (counted, WatchFaults::of_request());
    Ok(watcher)
}

/// A node's watch of its own pods hardly ever has anything to do.
fn counted(api: &Api, target: &Target, selection: &Selection) -> Option<Watched> {
    let node = selection.fields.required_value("spec.nodeName").unwrap_or_default();
    let is_of_node = target.kind.is("", "pods") && !node.is_empty();
    let name = selection.name().unwrap_or_default();
    (!is_of_node).then(|| api.flow.count_watch(&target.group_resource(), &selection.namespace, name))
}

async fn open(
    api: &Api,
    target: &Target,
    selection: Selection,
    start: Start,
    place: Arc<Place>,
) -> Result<Watcher, ApiError> {
    let resource = api.cache.resource(&target.kind).ok_or_else(ApiError::method_not_allowed)?;
    match start {
        Start::After(revision) => {
            api.cache.of(&target.kind).wait_for(revision.max(1)).await?;
            after(resource, selection, revision)
        }
        Start::Newest => {
            let revision = caught_up(api, target).await?;
            after(resource, selection, revision)
        }
        Start::State { at_least, marks_end } => {
            match at_least {
                Some(revision) => api.cache.of(&target.kind).wait_for(revision.max(1)).await?,
                None => drop(caught_up(api, target).await?),
            }
            from_state(&api.cache, resource, selection, marks_end, place)
        }
    }
}

fn after(resource: Arc<ResourceCache>, selection: Selection, revision: u64) -> Result<Watcher, ApiError> {
    resource.current().complete()?;
    let position = resource
        .position_after(revision)
        .map_err(|oldest| ApiError::too_old_resource_version(revision, oldest))?;
    Ok(Watcher::new(resource, selection, position, revision))
}

pub(crate) fn from_state(
    cache: &Cache,
    resource: Arc<ResourceCache>,
    selection: Selection,
    marks_end: bool,
    place: Arc<Place>,
) -> Result<Watcher, ApiError> {
    let (snapshot, revision) = present_for(cache, &resource, &selection);
    let mut watcher = after(resource, selection, revision)?;
    let end = marks_end.then_some(revision);
    watcher.initial = Some(Initial { snapshot, after: None, end, _place: until_sent(place) });
    Ok(watcher)
}

/// This happens if a definition changes its storage version while a watch opens.
fn has_another_version(kind: &Kind, given: &[Given]) -> bool {
    let expected = kind.custom.as_ref().map(|_| kind.api_version());
    expected.is_some_and(|expected| {
        given.iter().filter_map(Given::object).any(|object| !object.says_version(&expected))
    })
}

/// Holds the place of a watch while it sends its initial state. A client that does not read gives it back before the requests
/// that wait for it time out.
fn until_sent(place: Arc<Place>) -> DropGuard {
    let sent = CancellationToken::new();
    let until = sent.clone().cancelled_owned();
    balsa_base::task::spawn(async move {
        // Both ends give it back.
        let _ = tokio::time::timeout(limits::WATCH_SEAT_TIMEOUT, until).await;
        drop(place);
    });
    sent.drop_guard()
}

impl Watcher {
    fn new(resource: Arc<ResourceCache>, selection: Selection, position: Position, reached: u64) -> Watcher {
        let topic = selection.topic(&resource.kind);
        let mut news = topic.clone().map_or_else(|| resource.subscribe(), |topic| resource.follow(topic));
        // Events between `position` and now are in the window but may not be news any more.
        news.mark_changed();
        Watcher {
            resource,
            selection,
            position,
            reached,
            news,
            topic,
            initial: None,
            batch: Vec::new(),
            paused_until: None,
            _counted: None,
            faults: None,
        }
    }

    /// Waits until `poll` may have something. Cancel-safe.
    pub async fn ready(&mut self) {
        if self.has_initial() {
            return;
        }
        if let Some(until) = self.paused_until {
            tokio::time::sleep_until(until).await;
            self.paused_until = None;
        }
        // The resource, and with it the sender, lives in `self`.
        match &mut self.faults {
            None => drop(self.news.changed().await),
            Some(faults) => tokio::select! { _ = self.news.changed() => {}, () = faults.tap.changed() => {} },
        }
    }

    /// The revision for a bookmark, once nothing is left to take. `owed` was read before that, so later events may have
    /// passed it, and a client that resumed there would get them twice.
    pub fn bookmark(&self, owed: u64) -> u64 {
        if self.faults.as_ref().is_some_and(|faults| faults.is_stalled) {
            self.reached
        } else {
            owed.max(self.reached)
        }
    }

    pub fn has_initial(&self) -> bool {
        self.initial.is_some()
    }

    /// Takes what is there, without waiting: at most a batch. True: call again, there may be more.
    pub fn take(&mut self, out: &mut Vec<Given>) -> Result<bool, Gone> {
        if let Some(initial) = &mut self.initial {
            if !initial.take(&self.selection, out) {
                out.extend(initial.end.map(Given::InitialEnd));
                self.initial = None;
                self.news.mark_changed();
            }
            return Ok(true);
        }
        self.batch.clear();
        if let Some(faults) = &mut self.faults {
            let mut ahead = self.position;
            let has_events = || {
                self.resource.read_about(self.topic.as_ref(), &mut ahead, &mut self.batch).is_err()
                    || self.batch.iter().any(|event| seen_as(&self.selection, event).is_some())
            };
            if faults.is_gone() {
                return Err(Gone);
            } else if faults.stalls(has_events) {
                return Ok(false);
            }
        }
        self.resource
            .read_about(self.topic.as_ref(), &mut self.position, &mut self.batch)
            .map_err(|_| Gone)?;
        self.reached = self.batch.last().map_or(self.reached, |event| event.revision());
        let pause = limits::WATCH_PAUSE_EACH * self.resource.subscribers() as u32;
        if !self.batch.is_empty() && pause >= limits::WATCH_PAUSE_MIN {
            self.paused_until = Some(Instant::now() + pause.min(limits::WATCH_PAUSE_MAX));
        }
        let selection = &self.selection;
        let is_full = self.batch.len() == limits::WINDOW_BATCH;
        out.extend(
            self.batch.drain(..).filter_map(|event| Some(Given::Event(seen_as(selection, &event)?, event))),
        );
        Ok(is_full)
    }

    /// Brings what was taken into the version of `kind`, and selects by the fields that only this version has.
    pub async fn convert(&self, cache: &Cache, kind: &Kind, given: &mut Vec<Given>) -> Result<(), ApiError> {
        if !kind.is_converted() && !has_another_version(kind, given) {
            return Ok(());
        }
        let may_cross = |one: &Given| self.selection.needs_conversion() && one.kind() == EventKind::Modified;
        let states = |one: &Given| [one.object(), may_cross(one).then(|| one.before()).flatten()];
        let stored = given.iter().flat_map(states).flatten().collect();
        let mut converted = conversion::all_in_version(cache, kind, stored).await?.into_iter();
        let mut next = || converted.next().filter(|object| self.selection.selects_converted(object));
        let seen = |one: Given| match one {
            Given::InitialEnd(_) => Some(one),
            _ if may_cross(&one) => {
                let (after, before) = (next(), next());
                Some(Given::Converted(crossing(before.is_some(), after.is_some())?, after.or(before)?))
            }
            _ => Some(Given::Converted(one.kind(), next()?)),
        };
        *given = std::mem::take(given).into_iter().filter_map(seen).collect();
        Ok(())
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        if let Some(topic) = &self.topic {
            self.resource.leave(topic);
        }
    }
}

impl Initial {
    /// The next objects; false: there are no more.
    fn take(&mut self, selection: &Selection, out: &mut Vec<Given>) -> bool {
        let matches = |object: &&Arc<ApiObject>| selection.selects(object);
        let before = out.len();
        let rest = self.snapshot.iter(&selection.namespace, self.after.as_deref()).filter(matches);
        out.extend(rest.take(limits::WINDOW_BATCH).cloned().map(Given::Initial));
        self.after = match out.last() {
            Some(Given::Initial(last)) => Some(last.key()),
            _ => None,
        };
        out.len() - before == limits::WINDOW_BATCH
    }
}

/// What a change is to a watcher of the selection; None: nothing.
fn seen_as(selection: &Selection, event: &ObjectEvent) -> Option<EventKind> {
    let before = event.previous.as_ref().is_some_and(|previous| selection.selects(previous));
    let after = event.kind != EventKind::Deleted && selection.selects(&event.object);
    crossing(before, after)
}

/// The event for an object that was selected `before` a change, or is `after` it.
fn crossing(before: bool, after: bool) -> Option<EventKind> {
    match (before, after) {
        (false, false) => None,
        (false, true) => Some(EventKind::Added),
        (true, true) => Some(EventKind::Modified),
        (true, false) => Some(EventKind::Deleted),
    }
}
