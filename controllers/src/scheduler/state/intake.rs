//! The kinds that the scheduler watches, and what a change of each does to snapshot and queue.

use std::sync::Arc;

use balsa_proto::client::{ObjectKey, Resource};
use k8s_openapi::api::apps::v1::{ReplicaSet, StatefulSet};
use k8s_openapi::api::core::v1::{
    Namespace, Node, PersistentVolume, PersistentVolumeClaim, Pod, ReplicationController, Service,
};

use super::{Stage, State};
use crate::object::{name_of, uid_of};
use crate::pod::{is_terminated, node_name};
use crate::scheduler::plugin::Event;
use crate::scheduler::selector::Selector;
use crate::scheduler::snapshot::storage::{Storage, Table, claim_of};
use crate::scheduler::snapshot::{PodFacts, Uid};

/// Takes an object in. The second argument names it; the third is its present state, or `None` if it was deleted.
pub type Intake<K> = fn(&mut State, &K, Option<Arc<K>>);

/// A source of objects: the watches, or a test script.
pub trait Kinds {
    fn kind<K: Resource>(&mut self, intake: Intake<K>);
}

pub fn watched_kinds(kinds: &mut impl Kinds) {
    kinds.kind(State::take_pod);
    kinds.kind(State::take_node);
    kinds.kind(State::take_namespace);
    kinds.kind(State::take_claim);
    kinds.kind(State::take_volume);
    kinds.kind(|state, last, new| state.take_storage(|storage| &mut storage.classes, last, new));
    kinds.kind(|state, last, new| state.take_storage(|storage| &mut storage.csi_nodes, last, new));
    kinds.kind(|state, last, new| state.take_storage(|storage| &mut storage.drivers, last, new));
    kinds.kind(|state, last, new| state.take_storage(|storage| &mut storage.capacities, last, new));
    kinds.kind(|state, last, new| state.take_storage(|storage| &mut storage.attachments, last, new));
    kinds.kind(|state, last, new| state.snapshot.workloads.set_budget(ObjectKey::of(last), new));
    kinds.kind::<Service>(|state, last, new| {
        let selector = new.and_then(|new| Some(Selector::of_labels(new.spec.as_ref()?.selector.as_ref())));
        state.snapshot.workloads.set_service(ObjectKey::of(last), selector);
    });
    kinds.kind::<ReplicationController>(|state, last, new| {
        state.take_controller(
            last,
            new.and_then(|new| Some(Selector::of_labels(new.spec.as_ref()?.selector.as_ref()))),
        );
    });
    kinds.kind::<ReplicaSet>(|state, last, new| {
        state.take_controller(
            last,
            new.map(|new| Selector::new(new.spec.as_ref().map(|spec| &spec.selector))),
        );
    });
    kinds.kind::<StatefulSet>(|state, last, new| {
        state.take_controller(
            last,
            new.map(|new| Selector::new(new.spec.as_ref().map(|spec| &spec.selector))),
        );
    });
}

impl State {
    pub fn take_pod(&mut self, last: &Pod, new: Option<Arc<Pod>>) {
        match new.filter(|pod| !is_terminated(pod)).map(|pod| Arc::new(PodFacts::new(pod))) {
            Some(pod) if !node_name(&pod.pod).is_empty() => self.take_bound_pod(&pod),
            Some(pod) if self.policy.profile_of(&pod).is_some_and(|profile| profile.enqueues(&pod)) => {
                self.take_waiting_pod(&pod)
            }
            Some(_) | None => {
                let uid = uid_of(&last.metadata).into();
                self.end_wait(&uid);
                self.release(&uid);
            }
        }
    }

    pub fn take_node(&mut self, last: &Node, new: Option<Arc<Node>>) {
        let name = name_of(&last.metadata);
        if let Some(node) = new {
            if !self.snapshot.put_node(node) {
                return;
            }
        } else {
            let pods = self.snapshot.node(name).map(|node| node.pods.clone()).unwrap_or_default();
            self.snapshot.remove_node(name);
            pods.iter().for_each(|pod| self.check_reservation(&pod.uid));
        }
        self.queue.notify(Event::Node(self.snapshot.node(name)), &self.snapshot);
        self.unpark_nominated(name);
    }

    pub(super) fn take_claim(
        &mut self,
        last: &PersistentVolumeClaim,
        new: Option<Arc<PersistentVolumeClaim>>,
    ) {
        let key = ObjectKey::of(last);
        self.snapshot.storage.claims.set(key.clone(), new);
        self.queue.notify(Event::Storage(Some(&key)), &self.snapshot);
        self.check_users_of(&key);
    }

    pub(super) fn take_volume(&mut self, last: &PersistentVolume, new: Option<Arc<PersistentVolume>>) {
        let (key, volumes) = (ObjectKey::of(last), &mut self.snapshot.storage.volumes);
        let former_claim = volumes.get(&key).and_then(|old| claim_of(old));
        let claim = new.as_deref().and_then(claim_of);
        volumes.set(key, new);
        self.queue.notify(Event::Storage(claim.as_ref()), &self.snapshot);
        former_claim.iter().chain(&claim).for_each(|claim| self.check_users_of(claim));
    }

    fn take_bound_pod(&mut self, pod: &Arc<PodFacts>) {
        let node = node_name(&pod.pod);
        let former = self.snapshot.put_pod(pod.clone(), node);
        let has_waited = self.end_wait(&pod.uid);
        let is_unchanged = former.as_ref().is_some_and(|(old, old_node)| {
            old_node == node
                && old.labels() == pod.labels()
                && old.requests == pod.requests
                && old.is_deleting() == pod.is_deleting()
        });
        if let Some((old, old_node)) = former.filter(|_| !is_unchanged) {
            self.notify_left(&old, &old_node);
        }
        if has_waited || !is_unchanged {
            self.queue.notify(Event::PodCame(pod), &self.snapshot);
        }
    }

    fn take_waiting_pod(&mut self, pod: &Arc<PodFacts>) {
        let old = self.queue.put(pod.clone());
        match self.assumed.get(&pod.uid) {
            Some(Stage::Reserved { .. } | Stage::Binding | Stage::Bound) => return,
            Some(Stage::Doubted) => self.queue.back_off(&pod.uid, self.now),
            None => {}
        }
        // After the store was restored, a pod that was bound may wait again.
        self.release(&pod.uid);
        if old.as_ref().and_then(|old| old.nominated_node()) != pod.nominated_node() {
            self.nominate(pod, pod.nominated_node());
        }
        if old.is_some_and(|old| old.spec() != pod.spec() || old.labels() != pod.labels()) {
            self.queue.unpark(&pod.uid);
        }
    }

    /// Returns whether the pod was in the queue.
    fn end_wait(&mut self, uid: &Uid) -> bool {
        let Some(pod) = self.queue.remove(uid) else { return false };
        self.set_stage(uid, None);
        self.nominate(&pod, None);
        true
    }

    fn take_namespace(&mut self, last: &Namespace, new: Option<Arc<Namespace>>) {
        let name = name_of(&last.metadata);
        let old = self.snapshot.namespaces.remove(name);
        let Some(labels) = new.map(|new| new.metadata.labels.clone().unwrap_or_default()) else { return };
        let has_changed = old.as_ref() != Some(&labels);
        self.snapshot.namespaces.insert(name.to_owned(), labels);
        if has_changed {
            self.queue.notify(Event::Namespace, &self.snapshot);
        }
    }

    fn take_controller(&mut self, controller: &impl Resource, selector: Option<Selector>) {
        self.snapshot.workloads.set_controller(uid_of(controller.metadata()).to_owned(), selector);
    }

    fn take_storage<K: Resource>(
        &mut self,
        table: fn(&mut Storage) -> &mut Table<K>,
        last: &K,
        new: Option<Arc<K>>,
    ) {
        table(&mut self.snapshot.storage).set(ObjectKey::of(last), new);
        self.queue.notify(Event::Storage(None), &self.snapshot);
    }

    fn check_users_of(&mut self, claim: &ObjectKey) {
        for uid in self.snapshot.claim_users.get(claim).cloned().collect::<Vec<_>>() {
            self.check_reservation(&uid);
        }
    }
}
