//! Applies a reflector's events to a table, and sends each change to the driver.
//!
//! Objects and tables are trait objects here, so that all kinds share one type of reflector, channel and task.

use std::sync::Arc;

use balsa_client::{Event, ObjectKey, Resource, Scope};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::{Change, Delta, Listener, Table, Tabled, World};
use crate::object::uid_of;

/// Says which objects of a kind are wanted, and where they go.
pub struct Sink<K> {
    pub scopes: Vec<Scope>,
    pub trim: fn(&mut K),
    pub table: Table<K>,
    pub change: fn(Delta<K>) -> Change,
}

impl<K: Tabled> Sink<K> {
    pub fn of(world: &World) -> Self {
        Sink { scopes: K::scopes(), trim: K::trim, table: K::table(world).clone(), change: K::change }
    }
}

/// An object on its way into a table. The feed takes it out, so the reflector keeps only the key.
pub struct Delivery {
    key: ObjectKey,
    object: Mutex<Option<Box<dyn AnyObject>>>,
}

impl Delivery {
    pub fn of<K: Resource>(sink: &Arc<Sink<K>>, mut object: K) -> Self {
        (sink.trim)(&mut object);
        let key = ObjectKey::of(&object);
        let incoming = Incoming { sink: sink.clone(), object: Arc::new(object) };
        Self { key, object: Mutex::new(Some(Box::new(incoming))) }
    }

    fn take(&self) -> Option<Box<dyn AnyObject>> {
        self.object.lock().take()
    }
}

pub async fn feed_table(
    world: Arc<World>,
    table: Box<dyn AnyTable>,
    mut events: mpsc::Receiver<Event<Delivery>>,
    changes: Arc<dyn Listener>,
    synced: oneshot::Sender<()>,
) {
    let mut synced = Some(synced);
    while let Some(event) = events.recv().await {
        let change = match event {
            Event::Applied { new, .. } => new.take().expect("each state is delivered once").apply_to(&world),
            Event::Deleted(last) => {
                // A deletion that only a list reveals repeats the last delivery.
                let Some(last) = last.take().or_else(|| table.find(&last.key)) else { continue };
                last.remove_from(&world)
            }
            Event::Restarted => {
                table.restart();
                continue;
            }
            Event::Synced(revision) => {
                table.finish_list(revision);
                if let Some(synced) = synced.take() {
                    let _ = synced.send(());
                }
                continue;
            }
        };
        if !changes.tell(change).await {
            return;
        }
    }
}

pub trait AnyObject: Send + Sync {
    fn apply_to(self: Box<Self>, world: &World) -> Change;
    fn remove_from(self: Box<Self>, world: &World) -> Change;
}

struct Incoming<K> {
    sink: Arc<Sink<K>>,
    object: Arc<K>,
}

impl<K: Resource> AnyObject for Incoming<K> {
    fn apply_to(self: Box<Self>, world: &World) -> Change {
        let Incoming { sink, object } = *self;
        let old = sink.table.apply(object.clone(), (world.clock)());
        if let Some(replaced) = old.as_ref().filter(|old| old.metadata().uid != object.metadata().uid) {
            world.memory.forget(uid_of(replaced.metadata()));
        }
        (sink.change)(Delta { old, new: Some(object) })
    }

    fn remove_from(self: Box<Self>, world: &World) -> Change {
        let Incoming { sink, object } = *self;
        sink.table.remove(&object);
        world.memory.forget(uid_of(object.metadata()));
        world.findings.set_create_failure(uid_of(object.metadata()), None);
        (sink.change)(Delta { old: Some(object), new: None })
    }
}

pub trait AnyTable: Send + Sync {
    fn find(&self, key: &ObjectKey) -> Option<Box<dyn AnyObject>>;
    fn restart(&self);
    fn finish_list(&self, revision: u64);
}

impl<K: Resource> AnyTable for Arc<Sink<K>> {
    fn find(&self, key: &ObjectKey) -> Option<Box<dyn AnyObject>> {
        Some(Box::new(Incoming { sink: self.clone(), object: self.table.find(key)? }))
    }

    fn restart(&self) {
        self.table.restart();
    }

    fn finish_list(&self, revision: u64) {
        self.table.finish_list(revision);
    }
}
