//! Keeps the cluster state that decisions read up to date.
//!
//! In: objects from the watches, and the assumptions of our own decisions. A pod is on at most one node, and the watch replaces an
//! assumption. Each question of a plugin has an index here, so that no decision walks all pods.

mod assumption;
mod node_counts;
mod nominations;
mod pod_index;
pub mod storage;
mod topology;
mod workloads;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_machinery::labels::Labels;

use crate::devices::Devices;
use crate::facts::{Footprint, NodeFacts, NodeId, NodeInfo, Uid};
use crate::index::Index;
pub use assumption::{Assumption, Placement};
pub use node_counts::NodeCounts;
pub use topology::{DomainCounts, NodeSet};

#[derive(Default)]
pub struct Snapshot {
    /// Indexed by [`NodeId`]. A deleted node keeps its slot while pods are bound to it.
    slots: Vec<NodeInfo>,
    free_slots: Vec<NodeId>,
    ids: HashMap<String, NodeId>,
    /// The nodes that exist, ordered by [`scattered`].
    order: Vec<NodeId>,
    placed: HashMap<Uid, (Arc<Footprint>, NodeId)>,
    views: topology::Views,
    pub pods: pod_index::PodIndex,
    /// The nodes that have an image, and its bytes there.
    pub images: HashMap<Arc<String>, NodeCounts>,
    /// The placed pods that use a volume claim.
    pub claim_users: Index<ObjectKey, Uid>,
    /// The placed pods of a PodGroup that are not being deleted.
    pub group_members: Index<Arc<ObjectKey>, Uid>,
    pub devices: Devices,
    pub namespaces: HashMap<String, Labels>,
    pub nominations: nominations::Nominations,
    /// Pods that were preempted, although the watch may not show it yet.
    pub victims: HashSet<Uid>,
    pub storage: storage::Storage,
    pub workloads: workloads::Workloads,
}

impl Snapshot {
    pub fn node_count(&self) -> usize {
        self.order.len()
    }

    /// Every [`NodeId`] is below this number.
    pub fn id_bound(&self) -> usize {
        self.slots.len()
    }

    /// Every node once, beginning at any position.
    pub fn nodes_from(&self, start: usize) -> impl Iterator<Item = &NodeInfo> {
        let (before, after) = self.order.split_at(start % self.order.len().max(1));
        after.iter().chain(before).map(|id| &self.slots[*id])
    }

    pub fn node(&self, name: &str) -> Option<&NodeInfo> {
        Some(&self.slots[*self.ids.get(name)?]).filter(|info| info.node.is_some())
    }

    /// A pod that is bound or assumed, and its node, which may have been deleted.
    pub fn placed(&self, uid: &str) -> Option<(&Arc<Footprint>, &NodeInfo)> {
        self.placed.get(uid).map(|(pod, id)| (pod, &self.slots[*id]))
    }

    /// Returns whether a filter could see a difference, which a heartbeat does not make.
    pub fn put_node(&mut self, node: Arc<NodeFacts>) -> bool {
        let id = self.slot_of(&node.name);
        if let Err(at) = self.order.binary_search_by_key(&scattered(&id), scattered) {
            self.order.insert(at, id);
        }
        let (old, offered) = (self.slots[id].node.clone(), self.slots[id].allocatable.clone());
        let is_alike = old.as_ref().is_some_and(|old| {
            old.labels == node.labels
                && old.taints == node.taints
                && old.is_cordoned == node.is_cordoned
                && old.restarts_all_containers == node.restarts_all_containers
        });
        if !is_alike {
            self.views = topology::Views::default();
        }
        self.index_images(id, old.as_deref(), Some(&node));
        self.slots[id].describe(node);
        !is_alike || offered != self.slots[id].allocatable
    }

    pub fn remove_node(&mut self, name: &str) {
        let Some(&id) = self.ids.get(name) else { return };
        let old = self.slots[id].node.take();
        self.index_images(id, old.as_deref(), None);
        self.order.retain(|other| *other != id);
        self.views = topology::Views::default();
        self.free_if_unused(id);
    }

    /// Puts a pod on a node: as assumed, or as the watch says. Returns its former state and node.
    pub fn put_pod(&mut self, pod: Arc<Footprint>, node: &str) -> Option<(Arc<Footprint>, String)> {
        let former = self.take_off(&pod.uid);
        let id = self.slot_of(node);
        self.pods.add(&pod, id);
        for claim in &pod.claims {
            self.claim_users.insert(claim.key.clone(), pod.uid.clone());
        }
        if let Some(group) = pod.group.clone().filter(|_| !pod.is_deleting()) {
            self.group_members.insert(group, pod.uid.clone());
        }
        self.slots[id].add(pod.clone());
        self.placed.insert(pod.uid.clone(), (pod, id));
        former
    }

    /// Returns the pod's last state and node.
    pub fn remove_pod(&mut self, uid: &str) -> Option<(Arc<Footprint>, String)> {
        self.victims.remove(uid);
        self.take_off(uid)
    }

    /// The preempted pods below a priority that are still on a node.
    pub fn leaving<'a>(&self, node: &'a NodeInfo, priority: i32) -> impl Iterator<Item = &'a Arc<Footprint>> {
        let lower = node.pods_below(priority).iter();
        lower.filter(|pod| self.victims.contains(&pod.uid) || (pod.is_deleting() && pod.is_preempted))
    }

    /// Like [`Snapshot::remove_pod`], for a pod that may be put back.
    pub fn take_off(&mut self, uid: &str) -> Option<(Arc<Footprint>, String)> {
        let (pod, id) = self.placed.remove(uid)?;
        self.pods.remove(&pod, id);
        for claim in &pod.claims {
            self.claim_users.remove(&claim.key, &pod.uid);
        }
        if let Some(group) = &pod.group {
            self.group_members.remove(group, &pod.uid);
        }
        self.slots[id].remove(&pod);
        let node = self.slots[id].name.clone();
        self.free_if_unused(id);
        Some((pod, node))
    }

    fn slot_of(&mut self, name: &str) -> NodeId {
        if let Some(id) = self.ids.get(name) {
            return *id;
        }
        let id = self.free_slots.pop().unwrap_or_else(|| {
            self.slots.push(NodeInfo::default());
            self.slots.len() - 1
        });
        self.slots[id] = NodeInfo { id, name: name.to_owned(), ..NodeInfo::default() };
        self.ids.insert(name.to_owned(), id);
        id
    }

    fn free_if_unused(&mut self, id: NodeId) {
        let info = &self.slots[id];
        if info.node.is_none() && info.pods.is_empty() {
            self.ids.remove(&info.name);
            self.free_slots.push(id);
        }
    }

    fn index_images(&mut self, id: NodeId, old: Option<&NodeFacts>, new: Option<&NodeFacts>) {
        let [old, new] = [old, new].map(|node| node.map_or(&[][..], |node| &node.images));
        if old == new {
            return;
        }
        for (name, bytes) in old.iter().map(|(name, _)| (name.clone(), 0)).chain(new.iter().cloned()) {
            let holders = self.images.entry(name.clone()).or_default();
            holders.update(id, |_| bytes);
            if holders.is_empty() {
                self.images.remove(&name);
            }
        }
    }
}

/// Fibonacci hashing. Nodes arrive sorted by name, and so often by zone; in this order any stretch samples all zones.
fn scattered(id: &NodeId) -> u32 {
    (*id as u32).wrapping_mul(0x9E37_79B9)
}
