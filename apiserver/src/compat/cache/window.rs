//! The released events and their window.

use std::sync::Arc;

use balsa_schema::protobuf::{Form, ProtobufError};
use bytes::{Bytes, BytesMut};

use super::{CachedObject, convert, convert_all};
use crate::cache::window::{EventKind, EventWindow, Lost, ObjectEvent, Position, write_watch_line};

#[derive(Debug)]
#[non_exhaustive]
pub struct Event {
    pub kind: EventKind,
    pub object: Arc<CachedObject>,
    pub previous: Option<Arc<CachedObject>>,
}

impl From<&ObjectEvent> for Event {
    fn from(event: &ObjectEvent) -> Self {
        Self::new(event.kind, convert(event.object.clone()), event.previous.clone().map(convert))
    }
}

impl From<&Event> for ObjectEvent {
    fn from(event: &Event) -> Self {
        Self::new(event.kind, convert(event.object.clone()), event.previous.clone().map(convert))
    }
}

impl Event {
    pub fn new(kind: EventKind, object: Arc<CachedObject>, previous: Option<Arc<CachedObject>>) -> Event {
        Event { kind, object, previous }
    }

    pub fn revision(&self) -> u64 {
        self.object.revision
    }

    pub fn frame(&self, kind: EventKind, form: &Form) -> Result<Bytes, ProtobufError> {
        ObjectEvent::from(self).frame(kind, form)
    }

    pub fn json_line(&self, kind: EventKind) -> Bytes {
        watch_line(kind.word(), &self.object)
    }

    pub fn json_object(&self) -> Bytes {
        self.object.json()
    }
}

pub fn watch_line(word: &str, object: &CachedObject) -> Bytes {
    let mut out = BytesMut::new();
    write_watch_line(word, &object.into(), &mut out);
    out.freeze()
}

#[derive(Debug)]
pub struct Window(EventWindow);

impl Window {
    pub fn new(complete_after: u64) -> Window {
        Window(EventWindow::new(complete_after))
    }

    pub fn push(&mut self, event: Arc<Event>) {
        self.0.push(convert(event));
    }

    pub fn reset(&mut self, complete_after: u64) {
        self.0.reset(complete_after)
    }

    pub fn position_after(&self, revision: u64) -> Result<Position, u64> {
        self.0.position_after(revision)
    }

    pub fn read(&self, position: &mut Position, out: &mut Vec<Arc<Event>>) -> Result<(), Lost> {
        let mut events = Vec::new();
        self.0.read(position, &mut events)?;
        out.extend(convert_all(events));
        Ok(())
    }
}
