//! The released fake cluster. Its public fields are copied to its successor for each change.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::target::Deletion;
use balsa_controller_runtime::world::action::Action;
use balsa_controller_runtime::world::ask::{Adapter, Answer, Question};
use balsa_controller_runtime::world::settings::Settings;
use balsa_controller_runtime::world::{Change, World};
use jiff::Timestamp;
use serde_json::Value;

use crate::fake;
pub use crate::fake::{CLUSTER_SCOPED, Id, Snapshot, id_of, plural_of};

pub struct Cluster {
    pub world: Arc<World>,
    pub answers: BTreeMap<String, Value>,
    pub now: Timestamp,
    pub lags: bool,
    inner: fake::Cluster,
}

impl Default for Cluster {
    fn default() -> Self {
        Self::around(fake::Cluster::default())
    }
}

impl Cluster {
    pub fn new(settings: Settings) -> Self {
        Self::around(fake::Cluster::new(settings.into()))
    }

    pub fn take_changes(&mut self) -> Vec<Change> {
        self.inner.take_changes().into_iter().filter_map(Change::of).collect()
    }

    pub fn restarted<'a>(&self, base: &Snapshot, writes: impl Iterator<Item = &'a (Value, bool)>) -> Self {
        let mut copy = Self {
            world: self.world.clone(),
            answers: self.answers.clone(),
            inner: self.inner.clone(),
            ..*self
        };
        Self::around(copy.change(|inner| inner.restarted(base, writes)))
    }

    pub fn act(&mut self, action: &Action) {
        self.change(|inner| inner.act(&action.copy()));
    }

    pub fn ask(&mut self, question: Box<dyn Question>) -> Answer {
        let actions = self.change(|inner| inner.ask(Box::new(Adapter(question))))?;
        Ok(actions.into_iter().map(Action::from).collect())
    }

    pub fn take_log(&mut self) -> Vec<(Value, bool)> {
        self.inner.take_log()
    }

    pub fn snapshot(&self) -> Snapshot {
        self.inner.snapshot()
    }

    pub fn restore(&mut self, snapshot: Snapshot) {
        self.inner.restore(snapshot)
    }

    pub fn logged(&self) -> usize {
        self.inner.logged()
    }

    pub fn revision(&self) -> u64 {
        self.inner.revision()
    }

    pub fn all(&self) -> impl Iterator<Item = &Value> {
        self.inner.all()
    }

    pub fn get(&self, kind: &str, key: &ObjectKey) -> Option<&Value> {
        self.inner.get(kind, key)
    }

    pub fn existing(&self, kind: &str, key: &ObjectKey) -> &Value {
        self.inner.existing(kind, key)
    }

    pub fn keys(&self, kind: &str) -> Vec<ObjectKey> {
        self.inner.keys(kind)
    }

    pub fn put(&mut self, object: Value) {
        self.change(|inner| inner.put(object))
    }

    pub fn patch(&mut self, kind: &str, key: &ObjectKey, patch: &Value) {
        self.change(|inner| inner.patch(kind, key, patch))
    }

    pub fn vanish(&mut self, kind: &str, key: ObjectKey) {
        self.change(|inner| inner.vanish(kind, key))
    }

    pub fn hide(&mut self, kind: &str, key: &ObjectKey) {
        self.change(|inner| inner.hide(kind, key))
    }

    pub fn delete(&mut self, kind: &str, key: &ObjectKey, options: &Deletion) {
        self.change(|inner| inner.delete(kind, key, options))
    }

    pub fn create(&mut self, object: Value) -> Value {
        self.change(|inner| inner.create(object))
    }

    pub fn replace(&mut self, object: Value, status_only: bool) {
        self.change(|inner| inner.replace(object, status_only))
    }

    pub(super) fn around(inner: fake::Cluster) -> Self {
        Self {
            world: Arc::new(World::from(&*inner.world)),
            answers: inner.answers.clone(),
            now: inner.now,
            lags: inner.lags,
            inner,
        }
    }

    pub(super) fn change<T>(&mut self, change: impl FnOnce(&mut fake::Cluster) -> T) -> T {
        self.inner.world = self.world.successor();
        self.inner.answers.clone_from(&self.answers);
        self.inner.now = self.now;
        self.inner.lags = self.lags;
        let outcome = change(&mut self.inner);
        self.lags = self.inner.lags;
        outcome
    }
}
