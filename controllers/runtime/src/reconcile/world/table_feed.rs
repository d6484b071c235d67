//! Applies a reflector's events to a table, and sends each change to the driver.
//!
//! Objects and tables are trait objects here, so that all kinds share one type of reflector, channel and task.

use std::sync::Arc;

use balsa_client::{Event, ObjectKey};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::{Change, Delta, Table, Tabled, World};
use crate::object::uid_of;

pub type TableOf = fn(&World) -> &dyn AnyTable;

/// An object on its way into a table. The feed takes it out, so the reflector keeps only the key.
pub struct Delivery {
    key: ObjectKey,
    object: Mutex<Option<Arc<dyn AnyObject>>>,
}

impl Delivery {
    pub fn of<K: Tabled>(mut object: K) -> Self {
        object.trim();
        Self { key: ObjectKey::of(&object), object: Mutex::new(Some(Arc::new(object))) }
    }

    fn take(&self) -> Option<Arc<dyn AnyObject>> {
        self.object.lock().take()
    }
}

pub async fn feed_table(
    world: Arc<World>,
    table: TableOf,
    mut events: mpsc::Receiver<Event<Delivery>>,
    changes: mpsc::Sender<Change>,
    synced: oneshot::Sender<()>,
) {
    let table = table(&world);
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
        if changes.send(change).await.is_err() {
            return;
        }
    }
}

pub trait AnyObject: Send + Sync {
    fn apply_to(self: Arc<Self>, world: &World) -> Change;
    fn remove_from(self: Arc<Self>, world: &World) -> Change;
}

impl<K: Tabled> AnyObject for K {
    fn apply_to(self: Arc<Self>, world: &World) -> Change {
        let old = K::table(world).apply(self.clone(), (world.clock)());
        if let Some(replaced) = old.as_ref().filter(|old| old.metadata().uid != self.metadata().uid) {
            world.memory.forget(uid_of(replaced.metadata()));
        }
        K::change(Delta { old, new: Some(self) })
    }

    fn remove_from(self: Arc<Self>, world: &World) -> Change {
        K::table(world).remove(&self);
        world.memory.forget(uid_of(self.metadata()));
        world.findings.set_create_failure(uid_of(self.metadata()), None);
        K::change(Delta { old: Some(self), new: None })
    }
}

pub trait AnyTable: Sync {
    fn find(&self, key: &ObjectKey) -> Option<Arc<dyn AnyObject>>;
    fn restart(&self);
    fn finish_list(&self, revision: u64);
}

impl<K: Tabled> AnyTable for Table<K> {
    fn find(&self, key: &ObjectKey) -> Option<Arc<dyn AnyObject>> {
        Some(Table::find(self, key)?)
    }

    fn restart(&self) {
        Table::restart(self);
    }

    fn finish_list(&self, revision: u64) {
        Table::finish_list(self, revision);
    }
}
