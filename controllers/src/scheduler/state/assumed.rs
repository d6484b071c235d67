//! A pod's way from the decision until the watch shows it on its node.
//!
//! ```text
//! Reserved ──its claims are bound──► Binding ──the server agrees──► Bound ──pods are listed anew──► Doubted
//! ```
//! A pod without reservations begins at `Binding`. A failure in the first two stages frees its room again.

use std::sync::Arc;
use std::task::Poll;

use balsa_proto::client::ObjectKey;
use tokio::time::Instant;

use super::State;
use crate::scheduler::act::{Step, Write};
use crate::scheduler::plugin::Reservation;
use crate::scheduler::snapshot::storage::Assumption;
use crate::scheduler::snapshot::{PodFacts, Uid};

#[derive(Clone, Copy, PartialEq)]
pub enum Stage {
    Reserved {
        deadline: Instant,
    },
    Binding,
    Bound,
    /// If the new list shows the pod without a node, the store was restored to a time before the binding.
    Doubted,
}

impl State {
    pub fn doubt_bindings(&mut self) {
        self.assumed
            .values_mut()
            .filter(|stage| **stage == Stage::Bound)
            .for_each(|stage| *stage = Stage::Doubted);
    }

    pub(super) fn assume(&mut self, pod: Arc<PodFacts>, node: String, reservations: Vec<Reservation>) {
        self.snapshot.put_pod(pod.clone(), &node);
        self.nominate(&pod, None);
        let Some(timeout) = reservations.iter().map(|reservation| reservation.timeout).min() else {
            return self.bind(pod, node);
        };
        self.set_stage(&pod.uid, Some(Stage::Reserved { deadline: self.now + timeout }));
        for assumption in reservations.into_iter().flat_map(|reservation| reservation.assumptions) {
            let storage = &mut self.snapshot.storage;
            match assumption.clone() {
                Assumption::Volume { after, .. } => storage.volumes.set(ObjectKey::of(&*after), Some(after)),
                Assumption::Claim { after, .. } => storage.claims.set(ObjectKey::of(&*after), Some(after)),
            }
            self.outbox.push_back(Write { pod: pod.clone(), step: Step::Reserve(assumption) });
        }
    }

    /// Binds a reserved pod if every plugin agrees by now.
    pub(super) fn check_reservation(&mut self, uid: &Uid) {
        let Some((pod, node)) = self.snapshot.placed(uid).filter(|_| self.is_reserved(uid)) else { return };
        if node.node.is_none() {
            return self.fail_reservation(uid, &format!("node {:?} not found", node.name));
        }
        let plugins = self.policy.profile_of(pod).into_iter().flat_map(|profile| &profile.filters);
        let mut answers = plugins.map(|enabled| enabled.plugin.pre_bind(pod, node, &self.snapshot));
        match answers.find(|answer| *answer != Poll::Ready(Ok(()))) {
            None | Some(Poll::Ready(Ok(()))) => self.bind(pod.clone(), node.name.clone()),
            Some(Poll::Ready(Err(error))) => self.fail_reservation(uid, &error),
            Some(Poll::Pending) => {}
        }
    }

    pub(super) fn fail_reservation(&mut self, uid: &Uid, error: &str) {
        if self.is_reserved(uid) {
            self.set_stage(uid, None);
            self.fail(uid, format!("running PreBind plugin \"VolumeBinding\": binding volumes: {error}"));
        }
    }

    /// Undoes an assumption whose write failed, unless the watch has replaced it.
    pub(super) fn take_back(&mut self, assumption: Assumption) {
        let storage = &self.snapshot.storage;
        match assumption {
            Assumption::Volume { before, after } => {
                if storage.volumes.get(&ObjectKey::of(&*after)) == Some(&after) {
                    self.take_volume(&after, Some(before));
                }
            }
            Assumption::Claim { before, after } => {
                if storage.claims.get(&ObjectKey::of(&*after)) == Some(&after) {
                    self.take_claim(&after, Some(before));
                }
            }
        }
    }

    pub(super) fn acknowledge(&mut self, uid: &Uid) {
        if let Some(stage @ Stage::Binding) = self.assumed.get_mut(uid) {
            *stage = Stage::Bound;
        }
    }

    /// Frees the room of a pod, assumed or bound.
    pub(super) fn release(&mut self, uid: &Uid) {
        self.set_stage(uid, None);
        if let Some((pod, node)) = self.snapshot.remove_pod(uid) {
            self.notify_left(&pod, &node);
            self.unpark_nominated(&node);
        }
    }

    pub(super) fn set_stage(&mut self, uid: &Uid, stage: Option<Stage>) {
        if let Some(Stage::Reserved { deadline }) = self.assumed.remove(uid) {
            self.deadlines.remove(&(deadline, uid.clone()));
        }
        if let Some(Stage::Reserved { deadline }) = stage {
            self.deadlines.insert((deadline, uid.clone()));
        }
        self.assumed.extend(stage.map(|stage| (uid.clone(), stage)));
    }

    fn is_reserved(&self, uid: &Uid) -> bool {
        matches!(self.assumed.get(uid), Some(Stage::Reserved { .. }))
    }

    fn bind(&mut self, pod: Arc<PodFacts>, node: String) {
        self.set_stage(&pod.uid, Some(Stage::Binding));
        self.outbox.push_back(Write { pod, step: Step::Bind { node } });
    }
}
