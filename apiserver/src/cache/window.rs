//! The recent events of one resource, in order: what watchers read, both to catch up and to follow.
//!
//! There is no queue per watcher: each holds a [`Position`] and reads on from there when told of news. A watcher
//! that falls out of the window has lost history and is ended (DESIGN §4: never a gap, never waited for).

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};

use balsa_schema::protobuf::{Form, ProtobufError};
use bytes::{BufMut, Bytes, BytesMut};

use super::object::ApiObject;
use super::topics::{Topic, Topics};
use crate::limits;

pub use crate::compat::cache::window::*;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventKind {
    Added,
    Modified,
    Deleted,
}

impl EventKind {
    pub fn word(self) -> &'static str {
        match self {
            EventKind::Added => "ADDED",
            EventKind::Modified => "MODIFIED",
            EventKind::Deleted => "DELETED",
        }
    }
}

/// One change, shared by all watchers.
#[derive(Debug)]
#[doc(hidden)]
pub struct ObjectEvent {
    pub kind: EventKind,
    /// For `Deleted`: the last state, at the revision of the deletion.
    pub object: Arc<ApiObject>,
    /// State before; None for `Added`.
    pub previous: Option<Arc<ApiObject>>,
    /// The frame of a protobuf watch, made by the first watcher that needs it.
    frame: OnceLock<Bytes>,
}

impl ObjectEvent {
    pub fn new(kind: EventKind, object: Arc<ApiObject>, previous: Option<Arc<ApiObject>>) -> ObjectEvent {
        ObjectEvent { kind, object, previous, frame: OnceLock::new() }
    }

    pub fn revision(&self) -> u64 {
        self.object.revision
    }

    /// The event in protobuf, as seen by a watcher for whom it is `kind`.
    pub fn frame(&self, kind: EventKind, form: &Form) -> Result<Bytes, ProtobufError> {
        if let Some(frame) = self.frame.get().filter(|_| kind == self.kind) {
            return Ok(frame.clone());
        }
        let mut out = BytesMut::with_capacity(self.object.json_len() + 40);
        form.write_event(kind.word(), &self.object.json(), &mut out)?;
        let frame = out.freeze();
        Ok(if kind == self.kind { self.frame.get_or_init(|| frame).clone() } else { frame })
    }

    fn weight(&self) -> usize {
        self.object.size()
    }
}

const LINE_START: &[u8] = b"{\"type\":\"";
const LINE_OBJECT: &[u8] = b"\",\"object\":";
const LINE_END: &[u8] = b"}\n";

/// One line of a JSON watch.
pub(crate) fn write_watch_line(word: &str, object: &ApiObject, out: &mut BytesMut) {
    out.put_slice(LINE_START);
    out.put_slice(word.as_bytes());
    out.put_slice(LINE_OBJECT);
    object.write_json(out);
    out.put_slice(LINE_END);
}

/// Index of the next event to read; counts all events since the cache was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position(u64);

#[derive(Debug)]
#[doc(hidden)]
pub struct EventWindow {
    events: VecDeque<Arc<ObjectEvent>>,
    /// Position of `events[0]`.
    first: u64,
    weight_bytes: usize,
    /// History after this revision is complete.
    complete_after: u64,
    /// The number and the bytes of the resource's objects.
    pub(super) resource_size: (usize, usize),
    pub(super) topics: Topics,
}

/// The position is no longer in the window.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lost;

impl EventWindow {
    pub fn new(complete_after: u64) -> EventWindow {
        EventWindow {
            events: VecDeque::new(),
            first: 0,
            weight_bytes: 0,
            complete_after,
            resource_size: (0, 0),
            topics: Topics::default(),
        }
    }

    pub fn push(&mut self, event: Arc<ObjectEvent>) {
        self.weight_bytes += event.weight();
        self.topics.add(&event, self.end().0);
        self.events.push_back(event);
        while self.is_over_limit() {
            let Some(oldest) = self.events.pop_front() else { return };
            self.weight_bytes -= oldest.weight();
            self.complete_after = oldest.revision();
            self.topics.evict(&oldest, self.first);
            self.first += 1;
        }
    }

    fn is_over_limit(&self) -> bool {
        let (objects, bytes) = self.resource_size;
        self.events.len() > limits::WINDOW_EVENTS.max(objects / limits::WINDOW_SHARE)
            || (self.weight_bytes > limits::WINDOW_BYTES.max(bytes / limits::WINDOW_SHARE)
                && self.events.len() > limits::WINDOW_MIN_EVENTS)
    }

    /// Forgets everything, and makes every position lost.
    pub fn reset(&mut self, complete_after: u64) {
        self.first += self.events.len() as u64 + 1;
        self.events.clear();
        self.topics.reset(self.first);
        self.weight_bytes = 0;
        self.complete_after = complete_after;
    }

    /// Where a watcher starts that has seen everything up to `revision`; Err holds the oldest possible one.
    pub fn position_after(&self, revision: u64) -> Result<Position, u64> {
        if revision < self.complete_after {
            return Err(self.complete_after);
        }
        let seen = self.events.partition_point(|event| event.revision() <= revision);
        Ok(Position(self.first + seen as u64))
    }

    pub(super) fn end(&self) -> Position {
        Position(self.first + self.events.len() as u64)
    }

    pub(super) fn follow(&mut self, topic: Topic) -> tokio::sync::watch::Receiver<u64> {
        self.topics.follow(topic, self.end().0)
    }

    /// Like [`Self::read`], but may leave out the events of other topics.
    pub(super) fn read_about(
        &self,
        topic: Option<&Topic>,
        position: &mut Position,
        out: &mut Vec<Arc<ObjectEvent>>,
    ) -> Result<(), Lost> {
        let Some(mut own) = topic.and_then(|topic| self.topics.positions(topic, position.0)) else {
            return self.read(position, out);
        };
        out.extend(
            own.by_ref().take(limits::WINDOW_BATCH).map(|at| self.events[(at - self.first) as usize].clone()),
        );
        *position = own.next().map_or(self.end(), Position);
        Ok(())
    }

    pub(super) fn all_from(&self, position: Position) -> Option<Vec<Arc<ObjectEvent>>> {
        Some(self.events.iter().skip(position.0.checked_sub(self.first)? as usize).cloned().collect())
    }

    /// Appends up to a batch of events from `position` on to `out`, and moves it.
    pub fn read(&self, position: &mut Position, out: &mut Vec<Arc<ObjectEvent>>) -> Result<(), Lost> {
        let start = position.0.checked_sub(self.first).ok_or(Lost)? as usize;
        let end = (start + limits::WINDOW_BATCH).min(self.events.len());
        if start > end {
            return Err(Lost);
        }
        out.extend(self.events.range(start..end).cloned());
        position.0 = self.first + end as u64;
        Ok(())
    }
}
