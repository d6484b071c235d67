//! Stores objects as JSON, and keeps a World in step with them.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::graph::{
    FOREGROUND_FINALIZER, GraphChange, ORPHAN_FINALIZER, Vertex,
};
use balsa_controller_runtime::reconcile::world::settings::Settings;
use balsa_controller_runtime::reconcile::world::{Change, World};
use balsa_controller_runtime::target::{Deletion, KindRef, Target};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::{Value, json};

use crate::merge::merge;

#[derive(Clone)]
pub struct Cluster {
    pub world: Arc<World>,
    /// What the outside says beside objects, by question.
    pub answers: BTreeMap<String, Value>,
    pub now: Timestamp,
    /// The World still shows an object that has vanished, or lacks one that exists.
    pub lags: bool,
    objects: BTreeMap<Id, Value>,
    revision: u64,
    names: u64,
    changes: Vec<Change>,
    /// Every object that was stored or removed, for a server's watches.
    log: Vec<(Value, bool)>,
}

pub struct Snapshot {
    objects: BTreeMap<Id, Value>,
    revision: u64,
}

impl Snapshot {
    pub fn all(&self) -> impl Iterator<Item = &Value> {
        self.objects.values()
    }
}

pub type Id = (String, ObjectKey);

pub const CLUSTER_SCOPED: [&str; 5] =
    ["Node", "Namespace", "ClusterRole", "PersistentVolume", "VolumeAttributesClass"];

impl Default for Cluster {
    fn default() -> Self {
        Self::new(Settings::default())
    }
}

impl Cluster {
    pub fn new(settings: Settings) -> Self {
        let now = "2026-01-01T00:00:00Z".parse().expect("a time");
        let world = Arc::new(World::new(settings));
        Self {
            world,
            now,
            lags: false,
            answers: BTreeMap::new(),
            objects: BTreeMap::new(),
            revision: 0,
            names: 0,
            changes: Vec::new(),
            log: Vec::new(),
        }
    }

    /// What the watches told since the last call.
    pub fn take_changes(&mut self) -> Vec<Change> {
        std::mem::take(&mut self.changes)
    }

    pub fn take_log(&mut self) -> Vec<(Value, bool)> {
        std::mem::take(&mut self.log)
    }

    /// What a snapshot of the store holds.
    pub fn snapshot(&self) -> Snapshot {
        Snapshot { objects: self.objects.clone(), revision: self.revision }
    }

    pub fn restore(&mut self, snapshot: Snapshot) {
        Snapshot { objects: self.objects, revision: self.revision } = snapshot;
    }

    /// How many writes [`Cluster::take_log`] would return.
    pub fn logged(&self) -> usize {
        self.log.len()
    }

    /// The cluster as a new process finds it, after `writes` were made on top of `base`.
    pub fn restarted<'a>(&self, base: &Snapshot, writes: impl Iterator<Item = &'a (Value, bool)>) -> Self {
        let mut objects = base.objects.clone();
        for (object, removed) in writes {
            if *removed {
                objects.remove(&id_of(object))
            } else {
                objects.insert(id_of(object), object.clone())
            };
        }
        let Self { now, revision, names, .. } = *self;
        let mut cluster = Self {
            now,
            revision,
            names,
            answers: self.answers.clone(),
            ..Self::new(self.world.settings.clone())
        };
        objects.values().for_each(|object| cluster.show(object, false));
        Self { objects, log: Vec::new(), ..cluster }
    }

    pub fn revision(&self) -> u64 {
        self.revision
    }

    pub fn all(&self) -> impl Iterator<Item = &Value> {
        self.objects.values()
    }

    pub fn get(&self, kind: &str, key: &ObjectKey) -> Option<&Value> {
        self.objects.get(&(kind.to_owned(), key.clone()))
    }

    /// Fails the test if the object is missing.
    pub fn existing(&self, kind: &str, key: &ObjectKey) -> &Value {
        self.get(kind, key).unwrap_or_else(|| panic!("no {kind} {key}"))
    }

    pub fn keys(&self, kind: &str) -> Vec<ObjectKey> {
        self.objects.keys().filter(|(of, _)| of == kind).map(|(_, key)| key.clone()).collect()
    }

    /// Creates or replaces an object as a user would.
    pub fn put(&mut self, mut object: Value) {
        let id = id_of(&object);
        match self.objects.get(&id) {
            Some(old) => object["metadata"] = merged(&old["metadata"], &object["metadata"]),
            None => self.stamp(&mut object),
        }
        self.store(id, object);
    }

    pub fn patch(&mut self, kind: &str, key: &ObjectKey, patch: &Value) {
        let id = (kind.to_owned(), key.clone());
        let mut object = self.existing(kind, key).clone();
        merge(&mut object, patch);
        self.store(id, object);
    }

    /// Carries an action out; an action that a real apiserver would refuse fails the test.
    pub fn act(&mut self, action: &Action) {
        match action {
            Action::Create { object, .. } => drop(self.create(object.to_json())),
            Action::Update { object, .. } | Action::UpdateStatus { object } if object.kind() == "Pod" => {
                panic!("cached pods are trimmed, so patch them: {action}")
            }
            Action::Update { object, .. } => self.replace(object.to_json(), false),
            Action::UpdateStatus { object } => self.replace(object.to_json(), true),
            Action::Patch { target, patch, .. } => {
                self.guard(target);
                self.patch(&target.kind.kind.clone(), &target.key, patch);
            }
            Action::Delete { target, options, .. } => {
                self.guard(target);
                self.delete(&target.kind.kind.clone(), &target.key, options);
            }
            Action::Finalize { namespace } => {
                let name = namespace.metadata.name.clone().unwrap_or_default();
                self.remove(&("Namespace".to_owned(), ObjectKey::new("", name)));
            }
            Action::Replace { target, subresource, body, .. } => {
                self.guard(target);
                let part = if *subresource == "scale" { "spec" } else { "status" };
                self.patch(&target.kind.kind, &target.key, &json!({ part: body[part] }));
            }
            Action::Remember { uid, value } => self.world.memory.keep(uid.clone(), value.clone()),
            Action::Ask(_) | Action::Apart(_) => unreachable!("the caller takes these apart"),
            Action::Note(note) => self.world.findings.remember_note(note),
            Action::LookAgain { .. } | Action::PlanAgain => {}
        }
    }

    /// Removes an object without telling the World, as if its watch lagged.
    pub fn vanish(&mut self, kind: &str, key: ObjectKey) {
        self.lags = true;
        self.objects.remove(&(kind.to_owned(), key));
    }

    /// Takes an object out of the World only, as if its watch had not delivered it yet.
    pub fn hide(&mut self, kind: &str, key: &ObjectKey) {
        let object = self.existing(kind, key).clone();
        self.lags = true;
        self.show_in_graph(&object, true);
        self.show_in_tables(&object, true);
    }

    /// Deletes as a user would.
    pub fn delete(&mut self, kind: &str, key: &ObjectKey, options: &Deletion) {
        let id = (kind.to_owned(), key.clone());
        let mut object = self.existing(kind, key).clone();
        let mut finalizers: Vec<Value> =
            object["metadata"]["finalizers"].as_array().cloned().unwrap_or_default();
        match options.propagation {
            Some("Foreground") => finalizers.push(json!(FOREGROUND_FINALIZER)),
            Some("Orphan") => finalizers.push(json!(ORPHAN_FINALIZER)),
            _ => {}
        }
        if finalizers.is_empty() && kind != "Namespace" {
            return self.remove(&id);
        }
        object["metadata"]["finalizers"] = json!(finalizers);
        object["metadata"]["deletionTimestamp"] = json!(self.now);
        if let Some(seconds) = options.grace_seconds {
            object["metadata"]["deletionGracePeriodSeconds"] = json!(seconds);
        }
        self.store(id, object);
    }

    /// Returns the stored object.
    pub fn create(&mut self, mut object: Value) -> Value {
        if let Some(prefix) = object["metadata"]["generateName"].as_str().map(str::to_owned) {
            self.names += 1;
            object["metadata"]["name"] = json!(format!("{prefix}{}", self.names));
        }
        let id = id_of(&object);
        assert!(!self.objects.contains_key(&id), "{} {} exists", id.0, id.1);
        self.stamp(&mut object);
        self.store(id.clone(), object);
        self.objects[&id].clone()
    }

    pub fn replace(&mut self, object: Value, status_only: bool) {
        let id = id_of(&object);
        let old = self.existing(&id.0, &id.1).clone();
        let revision = |object: &Value| object["metadata"]["resourceVersion"].clone();
        assert_eq!(revision(&old), revision(&object), "conflict on {} {}", id.0, id.1);
        let mut new = if status_only { old.clone() } else { object.clone() };
        let status = if status_only { &object["status"] } else { &old["status"] };
        new["status"] = status.clone();
        self.store(id, new);
    }

    fn guard(&self, target: &Target) {
        let object = self.get(&target.kind.kind, &target.key).unwrap_or_else(|| panic!("no {target}"));
        assert_eq!(object["metadata"]["uid"], json!(target.uid), "uid of {target}");
        if target.revision != 0 {
            let revision = json!(target.revision.to_string());
            assert_eq!(object["metadata"]["resourceVersion"], revision, "conflict on {target}");
        }
    }

    fn stamp(&mut self, object: &mut Value) {
        let uid = format!("uid-{}", self.revision + 1);
        let meta = &mut object["metadata"];
        if meta["uid"].is_null() {
            meta["uid"] = json!(uid);
        }
        if meta["creationTimestamp"].is_null() {
            meta["creationTimestamp"] = json!(self.now);
        }
        meta["generation"] = json!(1);
    }

    fn store(&mut self, id: Id, mut object: Value) {
        let leaves = !object["metadata"]["deletionTimestamp"].is_null() && id.0 != "Namespace";
        if leaves && object["metadata"]["finalizers"].as_array().is_none_or(Vec::is_empty) {
            return self.remove(&id);
        }
        if let Some(old) = self.objects.get(&id)
            && old["spec"] != object["spec"]
        {
            object["metadata"]["generation"] = json!(old["metadata"]["generation"].as_i64().unwrap_or(0) + 1);
        }
        self.revision += 1;
        object["metadata"]["resourceVersion"] = json!(self.revision.to_string());
        self.objects.insert(id, object.clone());
        self.show(&object, false);
    }

    fn remove(&mut self, id: &Id) {
        let Some(mut object) = self.objects.remove(id) else { return };
        self.revision += 1;
        object["metadata"]["resourceVersion"] = json!(self.revision.to_string());
        self.show(&object, true);
    }

    /// Brings a change into tables and graph.
    fn show(&mut self, object: &Value, removed: bool) {
        self.log.push((object.clone(), removed));
        self.show_in_graph(object, removed);
        self.show_in_tables(object, removed);
    }

    fn show_in_tables(&mut self, object: &Value, removed: bool) {
        let kind = object["kind"].as_str().unwrap_or_default();
        self.changes.extend(self.world.show(kind, object.to_string().as_bytes(), removed, self.now));
    }

    fn show_in_graph(&mut self, object: &Value, removed: bool) {
        let meta: ObjectMeta = serde_json::from_value(object["metadata"].clone()).expect("valid metadata");
        let kind = object["kind"].as_str().unwrap_or_default().to_owned();
        let api_version = object["apiVersion"].as_str().unwrap_or_default();
        let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
        let kind = KindRef {
            group: group.to_owned(),
            version: version.to_owned(),
            plural: plural_of(&kind),
            kind,
            namespaced: meta.namespace.is_some(),
        };
        let vertex = Arc::new(Vertex::new(Arc::new(kind), &meta));
        let old = if removed {
            self.world.findings.forget_owner(&vertex.uid);
            self.world.graph.remove(&vertex.uid)
        } else {
            self.world.graph.apply(vertex.clone())
        };
        self.changes.push(Change::Graph(GraphChange { vertex, old, removed }));
    }
}

pub fn plural_of(kind: &str) -> String {
    let kind = kind.to_lowercase();
    if kind.ends_with("ss") {
        return format!("{kind}es");
    }
    if kind.ends_with('s') { kind } else { format!("{kind}s") }
}

pub fn id_of(object: &Value) -> Id {
    let meta = &object["metadata"];
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    (text(&object["kind"]), ObjectKey::new(text(&meta["namespace"]), text(&meta["name"])))
}

fn merged(old: &Value, new: &Value) -> Value {
    let mut merged = old.clone();
    merge(&mut merged, new);
    merged
}
