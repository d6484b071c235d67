//! Watch over REST: a stream of events, until the timeout, the server's end, or the watcher is lost.
//!
//! Events are written when the client has taken those before: a chunk at a time, however much there is to tell.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use balsa_kinds::kinds::Kind;
use balsa_schema::error::{ApiError, FieldError, GroupKind};
use bytes::{BufMut, Bytes, BytesMut};
use tokio::time::{Instant, Interval, MissedTickBehavior};
use tokio_util::sync::CancellationToken;

use super::events::Events;
use crate::body::{self, Answer};
use crate::cache::Cache;
use crate::flowcontrol::Place;
use crate::limits;
use crate::metrics::Sent;
use crate::negotiate::Wanted;
use crate::operations::select::Selection;
use crate::operations::watch::{Given, Start, Watcher, watch};
use crate::pipeline::{Api, Target};
use crate::query::Query;

/// What a watch needs besides its target.
pub struct Asked<'a> {
    pub query: &'a Query,
    pub wanted: Wanted,
    pub selection: Selection,
    pub place: Arc<Place>,
    pub shutdown: CancellationToken,
}

pub async fn answer(api: &Api, target: &Target, asked: Asked<'_>) -> Result<Answer, ApiError> {
    let events = Events::new(target.kind.clone(), asked.wanted)?;
    let start = start_of(asked.query)?;
    if matches!(start, Start::State { marks_end: true, .. }) {
        crate::client_faults::refuse_streamed_list()?;
    }
    let deadline = Instant::now() + timeout_of(api, asked.query)?;
    let mut bookmarks =
        tokio::time::interval_at(Instant::now() + limits::BOOKMARK_INTERVAL, limits::BOOKMARK_INTERVAL);
    bookmarks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let watcher = match watch(api, target, asked.selection, start, asked.place).await {
        Ok(watcher) => watcher,
        // As the stock server: a start that is too old is told inside the stream.
        Err(error) if error.code() == 410 => {
            return Ok(body::streamed(
                events.content_type(),
                futures::stream::iter([Ok(events.error(&error))]),
            ));
        }
        Err(error) => return Err(error),
    };
    let stream = Stream {
        watcher,
        cache: api.cache.clone(),
        kind: target.kind.clone(),
        events,
        wants_bookmarks: asked.query.flag("allowWatchBookmarks"),
        bookmarks,
        deadline,
        shutdown: asked.shutdown,
        given: VecDeque::new(),
        has_more: false,
        owed_bookmark: None,
        ended: false,
        began: Instant::now(),
        sent: api.metrics.watches.begin(&target.kind, &target.namespace, &target.name),
    };
    let content_type = stream.events.content_type();
    let chunks = futures::stream::unfold(stream, |mut stream| async move {
        let chunk = stream.next().await?;
        Some((Ok(chunk), stream))
    });
    Ok(body::streamed(content_type, chunks))
}

pub fn start_of(query: &Query) -> Result<Start, ApiError> {
    let version = query.text("resourceVersion");
    let matching = query.text("resourceVersionMatch");
    let number = parse_version(version)?;
    match query.optional_flag("sendInitialEvents") {
        Some(initial) => {
            if matching != "NotOlderThan" {
                let detail = "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan";
                return Err(invalid_options(FieldError::forbidden("resourceVersionMatch", detail)));
            }
            Ok(match (initial, number) {
                (true, None) => Start::State { at_least: None, marks_end: true },
                (true, Some(at_least)) => Start::State { at_least: Some(at_least), marks_end: true },
                (false, None | Some(0)) => Start::Newest,
                (false, Some(revision)) => Start::After(revision),
            })
        }
        None if !matching.is_empty() => {
            let detail = "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided";
            Err(invalid_options(FieldError::forbidden("resourceVersionMatch", detail)))
        }
        None => Ok(match number {
            None => Start::State { at_least: None, marks_end: false },
            Some(0) => Start::State { at_least: Some(0), marks_end: false },
            Some(revision) => Start::After(revision),
        }),
    }
}

/// None if unset.
pub fn parse_version(text: &str) -> Result<Option<u64>, ApiError> {
    if text.is_empty() {
        return Ok(None);
    }
    text.parse().map(Some).map_err(|_| {
        let why = format!("strconv.ParseUint: parsing \"{text}\": invalid syntax");
        let error = FieldError::invalid("resourceVersion", text, why);
        invalid_options(error)
    })
}

pub fn invalid_options(error: FieldError) -> ApiError {
    ApiError::invalid(&GroupKind::new("meta.k8s.io", "ListOptions"), "", vec![error])
}

pub(crate) fn timeout_of(api: &Api, query: &Query) -> Result<Duration, ApiError> {
    match query.number::<u64>("timeoutSeconds")? {
        // More would overflow the clock.
        Some(seconds) if seconds > 0 => Ok(Duration::from_secs(seconds.min(u32::MAX.into()))),
        _ => Ok(api.timing.watch_lifetime()),
    }
}

struct Stream {
    watcher: Watcher,
    cache: Cache,
    kind: Arc<Kind>,
    events: Events,
    wants_bookmarks: bool,
    bookmarks: Interval,
    deadline: Instant,
    shutdown: CancellationToken,
    /// Taken from the watcher and not written yet.
    given: VecDeque<Given>,
    /// The last chunk was full: there may be more to write without waiting.
    has_more: bool,
    /// To be written once everything up to this revision has been.
    owed_bookmark: Option<u64>,
    ended: bool,
    began: Instant,
    sent: Sent,
}

enum Wake {
    Events,
    Bookmark,
    End,
}

/// The watcher fell out of the window, or the history that it followed is gone; the text of the stock server.
const HISTORY_LOST: &str = "The resourceVersion for the provided watch is too old.";

impl Stream {
    /// The next chunk: the lines that are ready, as far as they fit.
    async fn next(&mut self) -> Option<Bytes> {
        while !self.ended {
            let wake = tokio::select! {
                biased;
                () = self.shutdown.cancelled() => Wake::End,
                () = tokio::time::sleep_until(self.deadline) => Wake::End,
                () = std::future::ready(()), if self.has_more => Wake::Events,
                () = self.watcher.ready() => Wake::Events,
                _ = self.bookmarks.tick(), if self.wants_bookmarks => Wake::Bookmark,
            };
            let is_end = matches!(wake, Wake::End);
            if matches!(wake, Wake::Bookmark) || is_end && self.wants_bookmarks {
                // Read before the rest of the window, so that everything up to it will have been sent.
                self.owed_bookmark = Some(self.cache.of(&self.kind).revision());
            }
            let mut out = BytesMut::new();
            self.fill(&mut out).await;
            self.ended |= is_end;
            if !out.is_empty() {
                return Some(out.freeze());
            }
        }
        None
    }

    /// Writes what there is, up to the size of a chunk. An error is told, and is the end.
    async fn fill(&mut self, out: &mut BytesMut) {
        if let Err(error) = self.try_fill(out).await {
            out.put_slice(&self.events.error(&error));
            self.ended = true;
        }
    }

    async fn try_fill(&mut self, out: &mut BytesMut) -> Result<(), ApiError> {
        let mut batch = Vec::new();
        loop {
            while let Some(one) = self.given.pop_front() {
                let before = out.len();
                self.events.append(&one, out)?;
                self.sent.event(out.len() - before);
                if matches!(one, Given::InitialEnd(_)) {
                    self.sent.state(self.began.elapsed());
                }
                if out.len() >= limits::LIST_CHUNK_BYTES {
                    self.has_more = true;
                    return Ok(());
                }
            }
            let more = self.watcher.take(&mut batch).map_err(|_| ApiError::gone_expired(HISTORY_LOST))?;
            if batch.is_empty() && !more {
                break;
            }
            self.watcher.convert(&self.cache, &self.kind, &mut batch).await?;
            if let Some(first) = batch.first().and_then(Given::object) {
                out.reserve((batch.len() * (first.json_len() + 32)).min(limits::LIST_CHUNK_BYTES));
            }
            self.given.extend(batch.drain(..));
        }
        self.has_more = false;
        if let Some(revision) = self.owed_bookmark.take() {
            self.events.write_bookmark(self.watcher.bookmark(revision), false, out)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use prometheus_client::registry::Registry;

    use crate::cache::{ApiObject, EventKind, ObjectEvent, ResourceSnapshot};
    use crate::flowcontrol::{Asked, FlowControl, FlowControlConfig, FlowMetrics, Listing, TooMany};
    use crate::metrics::WatchMetrics;
    use crate::operations::watch::from_state;
    use crate::request::{RequestInfo, User};
    use balsa_kinds::kinds;

    const MAPS: usize = 300;
    const MAP_BYTES: usize = 20_000;

    fn place() -> Arc<Place> {
        Arc::new(Place::free())
    }

    fn stream(cache: &Cache, kind: &Arc<Kind>) -> Stream {
        let resource = cache.resource(kind).expect("it is stored");
        let watcher =
            from_state(cache, resource, Selection::everything(""), true, place()).expect("a watcher");
        Stream {
            watcher,
            cache: cache.clone(),
            kind: kind.clone(),
            events: Events::new(kind.clone(), Wanted::JSON).expect("JSON is served"),
            wants_bookmarks: true,
            bookmarks: tokio::time::interval(limits::BOOKMARK_INTERVAL),
            deadline: Instant::now() + limits::WATCH_MIN_TIMEOUT,
            shutdown: CancellationToken::new(),
            given: VecDeque::new(),
            has_more: false,
            owed_bookmark: None,
            ended: false,
            began: Instant::now(),
            sent: WatchMetrics::new(&mut Registry::default()).begin(kind, "", ""),
        }
    }

    /// An event is in the window a moment before the cache has its revision.
    #[tokio::test(start_paused = true)]
    async fn a_bookmark_is_not_older_than_an_event_before_it() {
        let kind = kinds::lookup("", "v1", "configmaps").expect("a kind");
        let cache = Cache::of_objects(kind, std::iter::empty(), 7);
        let mut stream = stream(&cache, kind);
        let map =
            json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "m", "namespace": "n" } });
        let map = ApiObject::decode(kind, map.to_string().into(), 8).expect("an object");
        let event = Arc::new(ObjectEvent::new(EventKind::Added, Arc::new(map), None));
        cache.resource(kind).expect("it is stored").publish(vec![event], ResourceSnapshot::default());
        stream.shutdown.cancel();
        let mut last = Bytes::new();
        while let Some(chunk) = stream.next().await {
            last = chunk;
        }
        let line = str::from_utf8(&last).expect("JSON").lines().last().expect("a line");
        assert!(line.contains("BOOKMARK") && line.contains(r#""resourceVersion":"8""#), "{line}");
    }

    /// 6 MB of state: what is in memory at a time is a chunk.
    #[tokio::test(start_paused = true)]
    async fn the_initial_state_goes_out_in_chunks() {
        let kind = kinds::lookup("", "v1", "configmaps").expect("a kind");
        let maps = (0..MAPS).map(|number| {
            let object = json!({
                "apiVersion": "v1", "kind": "ConfigMap",
                "metadata": { "name": format!("m{number}"), "namespace": "default" },
                "data": { "a": "x".repeat(MAP_BYTES) },
            });
            ApiObject::decode(kind, object.to_string().into(), 7).map(Arc::new).expect("an object")
        });
        let cache = Cache::of_objects(kind, maps, 7);
        let mut stream = stream(&cache, kind);
        let (mut lines, mut largest) = (0, 0);
        let mut last = Bytes::new();
        while lines <= MAPS {
            last = stream.next().await.expect("more of the state");
            lines += last.iter().filter(|byte| **byte == b'\n').count();
            largest = largest.max(last.len());
        }
        assert!(largest < limits::LIST_CHUNK_BYTES + MAP_BYTES + 1000, "{largest}");
        assert!(String::from_utf8_lossy(&last).contains("initial-events-end"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_place_is_needed_until_the_state_is_sent_or_the_client_too_slow() {
        let kind = kinds::lookup("", "v1", "configmaps").expect("a kind");
        let cache = Cache::of_objects(kind, std::iter::empty(), 7);
        let resource = cache.resource(kind).expect("it is stored");
        let two = FlowControlConfig { is_fair: false, reading: 2, writing: 0 };
        let flow = FlowControl::new(two, cache.clone(), FlowMetrics::new(&mut Registry::default()));
        let (user, info) = (User::default(), RequestInfo::parse("GET", "/api/v1/configmaps", "watch=1"));
        let asked = Asked { user: &user, info: &info, kind: Some(kind), listing: Listing::default() };
        let start = async || {
            let place = flow.enter(&asked).await.map(Arc::new)?;
            let watcher = from_state(&cache, resource.clone(), Selection::everything(""), true, place);
            Ok::<Watcher, TooMany>(watcher.expect("a watcher"))
        };
        let mut open = [start().await.expect("a place"), start().await.expect("another one")];
        assert_eq!(start().await.map(drop), Err(TooMany { retry_after_seconds: 1 }));

        let mut given = Vec::new();
        while open[0].has_initial() {
            open[0].take(&mut given).expect("nothing is lost");
        }
        tokio::task::yield_now().await;
        let _last = start().await.expect("the place of the one that was sent");
        assert!(start().await.is_err());

        tokio::time::sleep(limits::QUEUE_TIMEOUT / 2).await;
        assert!(start().await.is_ok(), "nobody has read, and yet there are places");
    }
}
