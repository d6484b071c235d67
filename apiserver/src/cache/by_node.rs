//! The keys of each node's objects, so that a node's list does not scan those of all others.

use std::collections::{BTreeSet, HashMap};

use smol_str::SmolStr;

use super::object::ApiObject;
use super::topics::node_of;
use super::window::{EventKind, ObjectEvent};

#[derive(Default)]
pub struct ByNode(HashMap<SmolStr, BTreeSet<SmolStr>>);

impl ByNode {
    pub fn add(&mut self, object: &ApiObject) {
        if let Some(node) = node_of(object) {
            self.0.entry(node.into()).or_default().insert(object.key());
        }
    }

    pub fn apply(&mut self, ObjectEvent { kind, object, previous, .. }: &ObjectEvent) {
        let (before, after) =
            (previous.as_deref().and_then(node_of), node_of(object).filter(|_| *kind != EventKind::Deleted));
        if before == after {
            return;
        }
        if let Some(node) = before
            && let Some(keys) = self.0.get_mut(node)
            && keys.remove(&object.key())
            && keys.is_empty()
        {
            self.0.remove(node);
        }
        if after.is_some() {
            self.add(object);
        }
    }

    pub fn keys(&self, node: &str) -> impl Iterator<Item = &SmolStr> {
        self.0.get(node).into_iter().flatten()
    }
}
