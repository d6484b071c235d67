//! The part of a reflector that knows the objects' type: it decodes them, stores them, and sends events to the subscribers.

use std::collections::HashSet;
use std::sync::Arc;

use futures::future::BoxFuture;
use tokio::sync::mpsc;

use super::{Event, Read};
use crate::error::Error;
use crate::object::ObjectKey;
use crate::store::{Store, Writer};

/// A method that changes the store prepares one event. The caller must [`Sink::publish`] it before the next change.
pub trait Sink: Send {
    /// Also adds the object's key to `seen`.
    fn put(&mut self, json: &[u8], seen: Option<&mut HashSet<ObjectKey>>) -> Result<(), Error>;
    /// The event has the state in `json`.
    fn delete(&mut self, json: &[u8]) -> Result<(), Error>;
    /// The event has the stored state. There is none if the key is not stored.
    fn remove(&mut self, key: &ObjectKey);
    fn restart(&mut self);
    fn set_synced(&mut self, revision: u64);
    /// Waits for subscribers whose queues are full.
    fn publish(&mut self) -> BoxFuture<'_, ()>;

    fn keys(&self) -> Vec<ObjectKey>;
    fn advance(&mut self, resource_version: u64);
}

pub struct TypedSink<K> {
    pub writer: Writer<K>,
    /// Kept so that the store outlives a reflector whose readers come later.
    pub _store: Store<K>,
    pub subscribers: Vec<mpsc::Sender<Event<K>>>,
    pub read: Read<K>,
    pub trim: fn(&mut K),
    pub pending: Option<Event<K>>,
}

impl<K> TypedSink<K> {
    fn read(&self, json: &[u8]) -> Result<(ObjectKey, Arc<K>), Error> {
        let (key, mut object) = (self.read)(json)?;
        (self.trim)(&mut object);
        Ok((key, Arc::new(object)))
    }

    fn prepare(&mut self, event: Event<K>) {
        assert!(self.pending.replace(event).is_none(), "the previous event was not published");
    }
}

impl<K: Send + Sync + 'static> Sink for TypedSink<K> {
    fn put(&mut self, json: &[u8], seen: Option<&mut HashSet<ObjectKey>>) -> Result<(), Error> {
        let (key, new) = self.read(json)?;
        if let Some(seen) = seen {
            seen.insert(key.clone());
        }
        let old = self.writer.apply(key, new.clone());
        self.prepare(Event::Applied { old, new });
        Ok(())
    }

    fn delete(&mut self, json: &[u8]) -> Result<(), Error> {
        let (key, object) = self.read(json)?;
        self.writer.remove(&key);
        self.prepare(Event::Deleted(object));
        Ok(())
    }

    fn remove(&mut self, key: &ObjectKey) {
        if let Some(last) = self.writer.remove(key) {
            self.prepare(Event::Deleted(last));
        }
    }

    fn restart(&mut self) {
        self.prepare(Event::Restarted);
    }

    fn set_synced(&mut self, revision: u64) {
        self.writer.set_synced();
        self.prepare(Event::Synced(revision));
    }

    fn publish(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let Some(event) = self.pending.take() else { return };
            let mut gone = false;
            for subscriber in &self.subscribers {
                gone |= subscriber.send(event.clone()).await.is_err();
            }
            if gone {
                self.subscribers.retain(|subscriber| !subscriber.is_closed());
            }
        })
    }

    fn keys(&self) -> Vec<ObjectKey> {
        self.writer.keys()
    }

    fn advance(&mut self, resource_version: u64) {
        self.writer.advance(resource_version);
    }
}
