//! Findings: answers to the look-ups that plans asked for, since no watch tells them.
//!
//! In: the actor, after a live request, a failed create or a note. Out: the next plan of the same key. Bounded: owners and notes are
//! remembered for a while, the content of a namespace until the namespace is gone.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use parking_lot::RwLock;

use super::action::Note;
use crate::limits::{NOTES_REMEMBERED, OWNERS_OF_ONE_UID, OWNERS_REMEMBERED};
use crate::target::OwnerId;

#[derive(Clone, Default)]
pub struct Findings(Arc<Shared>);

#[derive(Default)]
struct Shared {
    /// By uid; more than one where references to the same uid name different owners.
    owners: RwLock<HashMap<String, Vec<(OwnerId, OwnerFinding)>>>,
    /// Uid of the object and reason, for what is told once.
    notes: RwLock<HashSet<(String, String)>>,
    nodes: RwLock<HashMap<String, Existence>>,
    /// By the uid of a claim: whether a pod uses it.
    claim_uses: RwLock<HashMap<String, Existence>>,
    disruption: RwLock<Disruption>,
    /// By the uid of the node.
    turns: RwLock<HashMap<String, Turn>>,
    /// By the uid of the owner; forgotten with every change of one of its pods.
    scales: RwLock<HashMap<String, ScaleFinding>>,
    creates: RwLock<HashMap<String, String>>,
    namespaces: RwLock<HashMap<String, NamespaceContent>>,
    namespace_signs: RwLock<HashMap<String, Timestamp>>,
}

/// What the apiserver itself said of an owner.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum OwnerFinding {
    /// As of that moment.
    Present { at: Timestamp },
    /// Until a watch begins anew: uids are never used again, but a restored store brings old ones back.
    Absent,
    /// A cluster-scoped object names an owner of a namespaced kind: there is no namespace to look in.
    OutOfReach,
}

/// How many pods an owner wants; nothing if there is no such owner; or why that cannot be told.
#[derive(Clone, Debug, PartialEq)]
pub struct ScaleFinding {
    pub replicas: Result<Option<i32>, String>,
    pub at: Timestamp,
}

/// Whether an object exists, as of that moment.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Existence {
    pub exists: bool,
    pub at: Timestamp,
}

/// How the failure domains of the cluster fare.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Disruption {
    /// No node is Ready.
    pub is_total: bool,
    /// For each zone the pause between two nodes that lose their pods; nothing where none may.
    pub pauses: BTreeMap<String, Option<Duration>>,
}

/// When a node may lose its pods.
struct Turn {
    zone: String,
    at: Timestamp,
    /// Of the zone when the turn was given. A turn still to come is void when the zone has another one.
    pause: Duration,
}

impl Turn {
    fn holds(&self, pause: Duration, now: Timestamp) -> bool {
        self.at <= now || self.pause == pause
    }
}

/// What was left in a terminating namespace after deleting everything that could be deleted.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NamespaceContent {
    /// When the count began.
    pub at: Timestamp,
    /// Instances by resource, as `pods.` or `deployments.apps`.
    pub remaining: BTreeMap<String, usize>,
    /// Instances by the finalizer that holds them.
    pub finalizers: BTreeMap<String, usize>,
    /// Longest grace period among the remaining pods.
    pub longest_grace_seconds: i64,
    pub discovery_failures: Vec<String>,
    pub delete_failures: Vec<String>,
}

impl NamespaceContent {
    pub fn is_empty(&self) -> bool {
        self.remaining.is_empty() && self.discovery_failures.is_empty() && self.delete_failures.is_empty()
    }
}

impl Findings {
    pub fn owner(&self, owner: &OwnerId) -> Option<OwnerFinding> {
        let owners = self.0.owners.read();
        owners.get(&owner.uid)?.iter().find(|(known, _)| known == owner).map(|(_, finding)| *finding)
    }

    pub fn set_owner(&self, owner: &OwnerId, finding: OwnerFinding) {
        let mut owners = self.0.owners.write();
        if owners.len() >= OWNERS_REMEMBERED {
            // Forgetting costs one live request each, no more.
            owners.clear();
        }
        let known = owners.entry(owner.uid.clone()).or_default();
        known.retain(|(other, _)| other != owner);
        if known.len() >= OWNERS_OF_ONE_UID {
            known.clear();
        }
        known.push((owner.clone(), finding));
    }

    /// A watch says that the owner is gone. That is a reason to ask, not to delete: a watch that begins anew also says so of
    /// what a server left out by mistake.
    pub fn forget_owner(&self, uid: &str) {
        if !self.0.owners.read().is_empty() {
            self.0.owners.write().remove(uid);
        }
    }

    pub fn forget_owners(&self) {
        self.0.owners.write().clear();
    }

    /// Whether this was told of the object already. May forget, at the cost of telling it again.
    pub fn was_noted(&self, uid: &str, reason: &str) -> bool {
        self.0.notes.read().contains(&(uid.to_owned(), reason.to_owned()))
    }

    pub fn remember_note(&self, note: &Note) {
        let mut notes = self.0.notes.write();
        if notes.len() >= NOTES_REMEMBERED {
            notes.clear();
        }
        notes.insert((note.regarding.uid.clone().unwrap_or_default(), note.reason.clone()));
    }

    pub fn node(&self, name: &str) -> Option<Existence> {
        self.0.nodes.read().get(name).copied()
    }

    pub fn set_node(&self, name: &str, finding: Existence) {
        self.0.nodes.write().insert(name.to_owned(), finding);
    }

    pub fn forget_node(&self, name: &str) {
        self.0.nodes.write().remove(name);
    }

    pub fn claim_use(&self, uid: &str) -> Option<Existence> {
        self.0.claim_uses.read().get(uid).copied()
    }

    pub fn set_claim_use(&self, uid: &str, finding: Existence) {
        self.0.claim_uses.write().insert(uid.to_owned(), finding);
    }

    pub fn forget_claim_use(&self, uid: &str) {
        self.0.claim_uses.write().remove(uid);
    }

    pub fn disruption(&self) -> Disruption {
        self.0.disruption.read().clone()
    }

    /// Whether it differs from before.
    pub fn set_disruption(&self, disruption: Disruption) -> bool {
        // Where nobody is evicted now, turns come due unused; the nodes must not lose their pods all at once afterwards.
        let is_halted = |zone: &str| disruption.is_total || disruption.pauses.get(zone) == Some(&None);
        self.0.turns.write().retain(|_, turn| !is_halted(&turn.zone));
        let mut known = self.0.disruption.write();
        let changed = *known != disruption;
        *known = disruption;
        changed
    }

    /// The turn of a node in a zone with this pause.
    pub fn turn(&self, uid: &str, pause: Duration, now: Timestamp) -> Option<Timestamp> {
        self.0.turns.read().get(uid).filter(|turn| turn.holds(pause, now)).map(|turn| turn.at)
    }

    /// Gives the next free turn of the zone.
    pub fn give_turn(&self, zone: &str, uid: &str, pause: Duration, now: Timestamp) {
        let mut turns = self.0.turns.write();
        let others = turns.iter().filter(|(other, turn)| *other != uid && turn.zone == zone);
        let last = others.filter(|(_, turn)| turn.holds(pause, now)).map(|(_, turn)| turn.at).max();
        let free = last.map_or(now, |last| last.saturating_add(pause).unwrap_or(Timestamp::MAX));
        turns.insert(uid.to_owned(), Turn { zone: zone.to_owned(), at: free.max(now), pause });
    }

    pub fn forget_turn(&self, uid: &str) {
        self.0.turns.write().remove(uid);
    }

    pub fn scale(&self, owner_uid: &str) -> Option<ScaleFinding> {
        self.0.scales.read().get(owner_uid).cloned()
    }

    pub fn set_scale(&self, owner_uid: &str, finding: ScaleFinding) {
        self.0.scales.write().insert(owner_uid.to_owned(), finding);
    }

    pub fn forget_scale(&self, owner_uid: &str) {
        if !self.0.scales.read().is_empty() {
            self.0.scales.write().remove(owner_uid);
        }
    }

    /// Why the last create for this owner failed, if it did.
    pub fn create_failure(&self, owner_uid: &str) -> Option<String> {
        self.0.creates.read().get(owner_uid).cloned()
    }

    pub fn set_create_failure(&self, owner_uid: &str, message: Option<String>) {
        match message {
            Some(message) => drop(self.0.creates.write().insert(owner_uid.to_owned(), message)),
            None if self.0.creates.read().is_empty() => {}
            None => drop(self.0.creates.write().remove(owner_uid)),
        }
    }

    pub fn namespace(&self, uid: &str) -> Option<NamespaceContent> {
        self.0.namespaces.read().get(uid).cloned()
    }

    pub fn set_namespace(&self, uid: &str, content: NamespaceContent) {
        self.0.namespaces.write().insert(uid.to_owned(), content);
    }

    /// When something was last seen to go from a terminating namespace.
    pub fn namespace_sign(&self, uid: &str) -> Option<Timestamp> {
        self.0.namespace_signs.read().get(uid).copied()
    }

    pub fn sign_namespace(&self, uid: &str, at: Timestamp) {
        self.0.namespace_signs.write().insert(uid.to_owned(), at);
    }

    pub fn forget_namespace(&self, uid: &str) {
        self.0.namespaces.write().remove(uid);
        self.0.namespace_signs.write().remove(uid);
    }
}
