//! The released owner graph.

use std::sync::Arc;

use crate::reconcile::world as new;
pub use crate::reconcile::world::graph::{FOREGROUND_FINALIZER, GraphChange, ORPHAN_FINALIZER, Vertex};
use crate::target::KindRef;

pub struct Graph {
    /// The released World has no field of its own for this.
    pub(super) successor: new::World,
}

impl Default for Graph {
    fn default() -> Self {
        Graph { successor: new::World::new(Default::default()) }
    }
}

impl Graph {
    pub fn vertex(&self, uid: &str) -> Option<Arc<Vertex>> {
        self.successor.graph.vertex(uid)
    }

    pub fn dependents(&self, uid: &str) -> Vec<Arc<Vertex>> {
        self.successor.graph.dependents(uid)
    }

    pub fn fed_as(&self, kind: &Arc<KindRef>) -> Vec<Arc<Vertex>> {
        self.successor.graph.fed_as(kind)
    }

    pub fn apply(&self, vertex: Arc<Vertex>) -> Option<Arc<Vertex>> {
        self.successor.graph.apply(vertex)
    }

    pub fn remove(&self, uid: &str) -> Option<Arc<Vertex>> {
        self.successor.graph.remove(uid)
    }

    pub fn count(&self, namespace: &str, group: &str, plural: &str) -> i64 {
        self.successor.graph.count(namespace, group, plural)
    }

    pub fn len(&self) -> usize {
        self.successor.graph.len()
    }

    pub fn is_empty(&self) -> bool {
        self.successor.graph.is_empty()
    }
}
