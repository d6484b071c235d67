//! The state that all tasks of a run share. They run on one thread, so the lock is never contended.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use balsa_machinery::json::text;
use balsa_machinery::json_diff::{self, Segment, Style};
use bytes::Bytes;
use jiff::Timestamp;
use parking_lot::Mutex;
use rand::SeedableRng;
use rand::rngs::SmallRng;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::faults::Schedule;
use super::history::{History, Objects, Write, name};
use super::run::Options;
use super::sabotage::Sabotage;
use super::store::Store;
use crate::sim::trace::{Trace, WORLD};

/// 2026-01-01T00:00:30Z.
const START: Timestamp = Timestamp::constant(1_767_225_630, 0);

thread_local! {
    static STARTED: Cell<Option<Instant>> = const { Cell::new(None) };
}

pub type Shared = Arc<Mutex<Cluster>>;

pub struct Cluster {
    store: Store,
    /// The API server's cache, fed by the store's watch.
    pub objects: Objects,
    pub history: History,
    /// The kind and the queue of each watch. The writes of a run bound the queues.
    pub watches: Vec<(&'static str, mpsc::UnboundedSender<Arc<Write>>)>,
    pub schedule: Schedule,
    pub sabotage: Option<Sabotage>,
    pub random: SmallRng,
    pub trace: Trace,
}

impl Cluster {
    /// Also starts this thread's clock.
    pub fn new(options: &Options) -> Result<Self> {
        STARTED.set(Some(Instant::now()));
        Ok(Self {
            store: Store::open()?,
            objects: Objects::default(),
            history: History::default(),
            watches: Vec::new(),
            schedule: Schedule::of(options),
            sabotage: options.sabotage,
            random: SmallRng::seed_from_u64(options.seed),
            trace: Trace::new(options.keep_trace),
        })
    }

    pub fn revision(&self) -> u64 {
        self.history.writes.last().map_or(1, |write| write.revision)
    }

    pub fn event(&self, text: impl FnOnce() -> String) {
        self.trace.set_now(now_ms());
        self.trace.event(WORLD, text);
    }

    /// Stores the object, or removes it if its deletion is complete. `None` if its resourceVersion is not the present one.
    pub fn commit(&mut self, author: &str, object: &Value) -> Option<Arc<Write>> {
        let key = format!("{}/{}", text(object, "/kind"), name(object));
        let guard = text(object, "/metadata/resourceVersion").parse().unwrap_or(0);
        let removed = balsa_kinds::meta::nothing_left_to_wait_for(object);
        let event = self.store.write(&key, guard, (!removed).then(|| encode(object)))?;
        let revision = event.kv.as_ref()?.mod_revision.unsigned_abs();
        let mut object = decode(&if removed { event.prev_kv } else { event.kv }?.value);
        object["metadata"]["resourceVersion"] = json!(revision.to_string());
        let write =
            Arc::new(Write { revision, at_ms: now_ms(), author: author.to_owned(), key, object, removed });
        self.event(|| match self.objects.get(&write.key) {
            Some(old) => format!("{write} {}", difference(old, &write.object)),
            None => format!("{write}, new"),
        });
        self.objects.apply(&write);
        self.history.writes.push(write.clone());
        let written = write.kind();
        self.watches.retain(|(kind, queue)| *kind != written || queue.send(write.clone()).is_ok());
        Some(write)
    }
}

pub fn now_ms() -> u64 {
    STARTED.get().expect("a run has started the clock").elapsed().as_millis() as u64
}

pub fn now() -> Timestamp {
    START + Duration::from_millis(now_ms())
}

pub async fn sleep_ms(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms)).await;
}

pub fn encode(value: &Value) -> Bytes {
    value.to_string().into()
}

pub fn decode(json: &[u8]) -> Value {
    serde_json::from_slice(json).expect("clients send JSON")
}

/// Lists the changed fields with their new values.
fn difference(old: &Value, new: &Value) -> Value {
    let spell = |segment: &Segment<'_>| match segment {
        Segment::Field(name) | Segment::NamedItem(name) => format!(".{name}"),
        Segment::Position(position) => format!("[{position}]"),
    };
    json_diff::between(old, new, Style::Fields)
        .iter()
        .map(|change| (String::from_iter(change.path.iter().map(spell)), change.new.cloned()))
        .filter(|(path, _)| path != ".metadata.resourceVersion")
        .collect()
}
