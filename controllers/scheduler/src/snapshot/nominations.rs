//! Nominations: waiting pods for which room is kept on a node while their victims terminate.

use std::collections::HashMap;
use std::sync::Arc;

use crate::facts::{Footprint, Uid};
use crate::index::Index;

#[derive(Default)]
pub struct Nominations {
    by_pod: HashMap<Uid, (Arc<Footprint>, String)>,
    by_node: Index<String, Uid>,
}

impl Nominations {
    pub fn is_empty(&self) -> bool {
        self.by_pod.is_empty()
    }

    pub fn node_of(&self, uid: &str) -> Option<&str> {
        self.by_pod.get(uid).map(|(_, node)| node.as_str())
    }

    pub fn on(&self, node: &str) -> impl Iterator<Item = &Arc<Footprint>> + use<'_> {
        self.by_node.get(node).map(|uid| &self.by_pod[uid].0)
    }

    /// Returns the node that the pod was nominated for before.
    pub fn set(&mut self, pod: &Arc<Footprint>, node: Option<&str>) -> Option<String> {
        let former = self.by_pod.remove(&pod.uid).map(|(_, node)| node);
        if let Some(former) = &former {
            self.by_node.remove(former, &pod.uid);
        }
        if let Some(node) = node {
            self.by_node.insert(node.to_owned(), pod.uid.clone());
            self.by_pod.insert(pod.uid.clone(), (pod.clone(), node.to_owned()));
        }
        former
    }
}
