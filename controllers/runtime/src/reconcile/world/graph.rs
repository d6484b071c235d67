//! The owner graph: metadata of every object of every kind that can be listed, watched and deleted.
//!
//! In: one metadata reflector per kind. Out: who an object belongs to, who belongs to it.
//! An edge may point to a uid that is not in the graph: an owner not seen yet, or gone.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use balsa_client::{ObjectKey, Resource};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use parking_lot::{RwLock, RwLockReadGuard};

use crate::object::{has_finalizer, is_deleting, key_of, revision_of, uid_of};
use crate::target::{KindRef, Target};

pub const FOREGROUND_FINALIZER: &str = "foregroundDeletion";
pub const ORPHAN_FINALIZER: &str = "orphan";

#[derive(Clone, Default)]
pub struct Graph {
    vertices: Arc<RwLock<Vertices>>,
}

#[derive(Default)]
struct Vertices {
    by_uid: HashMap<String, Arc<Vertex>>,
    dependents: HashMap<String, BTreeSet<String>>,
    /// By namespace, group and plural.
    counts: BTreeMap<(String, String, String), i64>,
}

#[derive(Clone, Debug)]
pub struct Vertex {
    pub kind: Arc<KindRef>,
    pub key: ObjectKey,
    pub uid: String,
    pub revision: u64,
    pub owners: Vec<OwnerReference>,
    pub finalizers: Vec<String>,
    pub deleting: bool,
    pub foreground: bool,
    pub orphaning: bool,
}

/// Which vertex changed, and whether it is still there.
#[derive(Clone, Debug)]
pub struct GraphChange {
    pub vertex: Arc<Vertex>,
    /// Its state before, if it was known.
    pub old: Option<Arc<Vertex>>,
    pub removed: bool,
}

impl GraphChange {
    /// Whether the object is of kind `K`.
    pub fn is<K: Resource>(&self) -> bool {
        self.vertex.kind.kind == K::KIND && self.vertex.kind.group == K::GROUP
    }
}

impl Vertex {
    pub fn new(kind: Arc<KindRef>, meta: &ObjectMeta) -> Self {
        let deleting = is_deleting(meta);
        Self {
            kind,
            key: key_of(meta),
            uid: uid_of(meta).to_owned(),
            revision: revision_of(meta),
            owners: meta.owner_references.clone().unwrap_or_default(),
            finalizers: meta.finalizers.clone().unwrap_or_default(),
            deleting,
            foreground: deleting && has_finalizer(meta, FOREGROUND_FINALIZER),
            orphaning: deleting && has_finalizer(meta, ORPHAN_FINALIZER),
        }
    }

    /// Whether `reference`, as `dependent` has it, names this object: a uid alone may come from another namespace or kind.
    pub fn is_named_by(&self, reference: &OwnerReference, dependent: &Vertex) -> bool {
        let group = reference.api_version.split_once('/').map_or("", |(group, _)| group);
        reference.uid == self.uid
            && reference.name == self.key.name
            && reference.kind == self.kind.kind
            && group == self.kind.group
            && (!self.kind.namespaced || self.key.namespace == dependent.key.namespace)
    }

    pub fn target(&self) -> Target {
        Target {
            kind: (*self.kind).clone(),
            key: self.key.clone(),
            uid: self.uid.clone(),
            revision: self.revision,
        }
    }
}

impl Graph {
    fn read(&self) -> RwLockReadGuard<'_, Vertices> {
        super::reads::note_read(super::Source::Graph.kind(), 1);
        self.vertices.read()
    }

    pub fn vertex(&self, uid: &str) -> Option<Arc<Vertex>> {
        self.read().by_uid.get(uid).cloned()
    }

    /// The objects that name `uid` as an owner, ordered by uid.
    pub fn dependents(&self, uid: &str) -> Vec<Arc<Vertex>> {
        let vertices = self.read();
        let uids = vertices.dependents.get(uid);
        uids.into_iter().flatten().filter_map(|uid| vertices.by_uid.get(uid).cloned()).collect()
    }

    /// The objects last written by the feed that owns `kind`.
    pub fn fed_as(&self, kind: &Arc<KindRef>) -> Vec<Arc<Vertex>> {
        let mut fed: Vec<_> = self
            .vertices
            .read()
            .by_uid
            .values()
            .filter(|vertex| Arc::ptr_eq(&vertex.kind, kind))
            .cloned()
            .collect();
        // A fixed order lets the simulator replay a run.
        fed.sort_by(|one, other| one.uid.cmp(&other.uid));
        fed
    }

    /// Returns the state before.
    pub fn apply(&self, vertex: Arc<Vertex>) -> Option<Arc<Vertex>> {
        let mut vertices = self.vertices.write();
        if vertices.by_uid.get(&vertex.uid).is_none_or(|old| old.owners != vertex.owners) {
            vertices.unlink(&vertex.uid);
            for owner in &vertex.owners {
                vertices.dependents.entry(owner.uid.clone()).or_default().insert(vertex.uid.clone());
            }
        }
        let old = vertices.by_uid.insert(vertex.uid.clone(), vertex.clone());
        if old.is_none() {
            vertices.recount(&vertex, 1);
        }
        old
    }

    pub fn remove(&self, uid: &str) -> Option<Arc<Vertex>> {
        let mut vertices = self.vertices.write();
        vertices.unlink(uid);
        let old = vertices.by_uid.remove(uid);
        if let Some(old) = &old {
            vertices.recount(old, -1);
        }
        old
    }

    /// How many objects of the resource the namespace has.
    pub fn count(&self, namespace: &str, group: &str, plural: &str) -> i64 {
        let resource = (namespace.to_owned(), group.to_owned(), plural.to_owned());
        self.read().counts.get(&resource).copied().unwrap_or(0)
    }

    pub fn len(&self) -> usize {
        self.read().by_uid.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl Vertices {
    fn recount(&mut self, vertex: &Vertex, difference: i64) {
        let Vertex { kind, key, .. } = vertex;
        let resource = (key.namespace.clone(), kind.group.clone(), kind.plural.clone());
        let count = self.counts.entry(resource.clone()).or_default();
        *count += difference;
        if *count == 0 {
            self.counts.remove(&resource);
        }
    }

    fn unlink(&mut self, uid: &str) {
        let Some(old) = self.by_uid.get(uid).cloned() else { return };
        for owner in &old.owners {
            let Some(dependents) = self.dependents.get_mut(&owner.uid) else { continue };
            dependents.remove(uid);
            if dependents.is_empty() {
                self.dependents.remove(&owner.uid);
            }
        }
    }
}
