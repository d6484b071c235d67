//! The kinds that the scheduler watches, and the effect of their changes on snapshot and queue.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_base::flags::kubernetes::Gate;
use balsa_client::{ObjectKey, Resource};
use balsa_controller_runtime::object::name_of;
use k8s_openapi::api::apps::v1::{ReplicaSet, StatefulSet};
use k8s_openapi::api::core::v1::{
    Namespace, PersistentVolume, PersistentVolumeClaim, ReplicationController, Service,
};

use super::{Stage, State};
use crate::config::Policy;
use crate::digest::{self, Digest, SeenPod, Workload, workloads};
use crate::facts::{Footprint, NodeFacts, PodFacts, Uid};
use crate::metrics::Status;
use crate::plugin::Event;
use crate::selector::Selector;
use crate::snapshot::storage::{Storage, claim_of};
use crate::table::Table;

/// Takes an object in. The second argument names it; the third is its present state, or `None` if it was deleted.
pub type Intake<K> = fn(&mut State, &K, Option<Arc<K>>);

/// A source of objects: the watches, or a test script.
pub trait Kinds {
    /// Keeps only the digest of each object.
    fn digested<K: Resource, T: Digest>(
        &mut self,
        digest: impl Fn(K) -> T + Send + Sync + 'static,
        intake: Intake<T>,
    );

    fn kind<K: Resource>(&mut self, intake: Intake<K>) {
        self.digested(std::convert::identity, intake);
    }
}

pub fn watched_kinds(policy: &Arc<Policy>, kinds: &mut impl Kinds) {
    kinds.digested(digest::pods(policy.clone()), State::take_pod);
    kinds.digested(digest::nodes(policy), State::take_node);
    kinds.kind(State::take_namespace);
    kinds.kind(State::take_claim);
    kinds.kind(State::take_volume);
    kinds.kind(|state, last, new| state.take_storage(|storage| &mut storage.classes, last, new));
    kinds.kind(|state, last, new| state.take_storage(|storage| &mut storage.csi_nodes, last, new));
    kinds.kind(|state, last, new| state.take_storage(|storage| &mut storage.drivers, last, new));
    kinds.kind(|state, last, new| state.take_storage(|storage| &mut storage.capacities, last, new));
    kinds.kind(|state, last, new| state.take_storage(|storage| &mut storage.attachments, last, new));
    kinds.kind(|state, last, new| state.snapshot.workloads.set_budget(ObjectKey::of(last), new));
    workload_kinds(kinds);
    if policy.allocates_devices() {
        device_kinds(policy, kinds);
    }
    if policy.features.is_on(Gate::GenericWorkload) {
        kinds.kind(State::take_group);
    }
}

fn workload_kinds(kinds: &mut impl Kinds) {
    let services = workloads(|service: Service| Some(Selector::of_labels(service.spec?.selector.as_ref())));
    kinds.digested(services, |state, last, new| {
        state.snapshot.workloads.set_service(last.key.clone(), new.and_then(|new| new.selector.clone()));
    });
    let controllers =
        workloads(|set: ReplicationController| Some(Selector::of_labels(set.spec?.selector.as_ref())));
    kinds.digested(controllers, State::take_controller);
    let replica_sets = workloads(|set: ReplicaSet| Some(Selector::new(Some(&set.spec.selector))));
    kinds.digested(replica_sets, State::take_controller);
    let stateful_sets = workloads(|set: StatefulSet| Some(Selector::new(Some(&set.spec.selector))));
    kinds.digested(stateful_sets, State::take_controller);
}

fn device_kinds(policy: &Policy, kinds: &mut impl Kinds) {
    kinds.kind(State::take_resource_claim);
    kinds.kind(|state, last, new| {
        state.snapshot.devices.pools.set(last, new);
        state.queue.notify(Event::Devices(None), &state.snapshot);
    });
    kinds.kind(|state, last, new| {
        set_by_name(&mut state.snapshot.devices.classes, last, new);
        state.queue.notify(Event::DeviceClass, &state.snapshot);
    });
    if policy.features.is_on(Gate::DraDeviceTaintRules) {
        kinds.kind(|state, last, new| {
            set_by_name(&mut state.snapshot.devices.taint_rules, last, new);
            state.queue.notify(Event::Devices(None), &state.snapshot);
        });
    }
}

fn set_by_name<K: Resource>(all: &mut BTreeMap<String, Arc<K>>, last: &K, new: Option<Arc<K>>) {
    let name = name_of(last.metadata());
    all.remove(name);
    all.extend(new.map(|new| (name.to_owned(), new)));
}

impl State {
    pub fn take_pod(&mut self, last: &SeenPod, new: Option<Arc<SeenPod>>) {
        self.queue.gated.remove(last.uid());
        match new.as_deref() {
            Some(SeenPod::Bound { pod, node }) => self.take_bound_pod(pod, node),
            Some(SeenPod::Waiting(pod)) => self.take_waiting_pod(pod),
            Some(SeenPod::Gated(uid)) => {
                self.forget(uid);
                self.queue.gated.insert(uid.clone());
            }
            Some(SeenPod::Ignored(_)) | None => self.forget(&last.uid().into()),
        }
    }

    pub fn take_node(&mut self, last: &NodeFacts, new: Option<Arc<NodeFacts>>) {
        let name = &last.name;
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

    fn forget(&mut self, uid: &Uid) {
        let group = self.queue.get(uid).and_then(|pod| pod.group.clone());
        self.end_wait(uid);
        self.release(uid);
        // The other members may have room kept for a gang that is now too small.
        group.inspect(|group| self.unpark_members(group));
    }

    fn take_bound_pod(&mut self, pod: &Arc<Footprint>, node: &str) {
        // The watch may be quicker than the answer to the binding.
        self.end_attempt(&pod.uid, Status::Success);
        let former = self.snapshot.put_pod(pod.clone(), node);
        let has_waited = self.end_wait(&pod.uid);
        let is_unchanged = former.as_ref().is_some_and(|(old, old_node)| {
            old_node == node
                && old.labels() == pod.labels()
                && old.requests == pod.requests
                && old.is_deleting() == pod.is_deleting()
        });
        if let Some(group) = &pod.group {
            self.review_group(group);
            if former.is_none() {
                self.unpark_members(group);
            }
        }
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
            self.nominate(&pod.footprint, pod.nominated_node());
        }
        if old.as_ref().is_some_and(|old| old.generated_claims() != pod.generated_claims()) {
            self.queue.activate(pod);
        } else if old.is_some_and(|old| old.spec() != pod.spec() || old.labels() != pod.labels()) {
            self.queue.unpark(&pod.uid);
        }
    }

    /// Returns whether the pod was in the queue.
    fn end_wait(&mut self, uid: &Uid) -> bool {
        self.set_stage(uid, None);
        let Some(pod) = self.queue.remove(uid) else { return false };
        self.abandon_holds(uid);
        self.nominate(&pod.footprint, None);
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

    fn take_controller(&mut self, last: &Workload, new: Option<Arc<Workload>>) {
        self.snapshot.workloads.set_controller(last.uid.clone(), new.and_then(|new| new.selector.clone()));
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
