//! A pod's way from the decision until the watch shows it on its node.
//!
//! ```text
//! Reserved ──its claims and its gang are ready──► Binding ──the server agrees──► Bound ──pods are listed anew──► Doubted
//! ```
//! Most pods pass the first stage at once. A failure in the first two stages frees the pod's room again.

use std::sync::Arc;

use balsa_client::ObjectKey;
use tokio::time::Instant;

use super::State;
use crate::act::{Outcome, Step, Write};
use crate::facts::{PodFacts, Uid};
use crate::metrics::{self, Status};
use crate::plugins::VOLUME_BINDING;
use crate::profile::Enabled;
use crate::snapshot::{Assumption, Placement};

#[derive(Clone, Copy, PartialEq)]
pub enum Stage {
    Reserved {
        since: Instant,
        /// `None` if the pod waits only for other members of its gang.
        deadline: Option<Instant>,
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

    /// Takes the pods of one decision. All are reserved before the first is checked, so that a gang is seen whole.
    pub(super) fn assume(&mut self, pods: Vec<(Arc<PodFacts>, Placement)>) {
        for (pod, placement) in &pods {
            self.snapshot.suppose(pod, placement);
            self.nominate(&pod.footprint, None);
            self.set_stage(&pod.uid, Some(Stage::Reserved { since: self.now, deadline: Some(self.now) }));
            let steps = placement.assumptions.iter().cloned().map(Step::Reserve);
            self.outbox.extend(steps.map(|step| Write { pod: pod.clone(), step }));
        }
        pods.iter().for_each(|(pod, _)| self.check_reservation(&pod.uid));
    }

    /// Binds a reserved pod if every plugin and its gang agree by now. Otherwise it fails, or gets a deadline in the future.
    pub(super) fn check_reservation(&mut self, uid: &Uid) {
        let Some(&Stage::Reserved { since, .. }) = self.assumed.get(uid) else { return };
        let pod = self.queue.get(uid).expect("an assumed pod is in the queue").clone();
        match (self.pre_bind(&pod, since), self.group_of(&pod)) {
            (Err(message), _) => self.fail(uid, message),
            (Ok(None), None) => self.bind(&pod),
            (Ok(deadline), group) => {
                self.set_stage(uid, Some(Stage::Reserved { since, deadline }));
                group.inspect(|group| self.review_group(group));
            }
        }
    }

    pub(super) fn fail_reservation(&mut self, uid: &Uid, plugin: &str, error: &str) {
        if let Some(Stage::Reserved { .. }) = self.assumed.get(uid) {
            self.fail(uid, pre_bind_error(plugin, error));
        }
    }

    /// Undoes an assumption whose write failed, unless the watch has replaced it.
    pub(super) fn finish_reserve(&mut self, pod: Arc<PodFacts>, assumption: Assumption, outcome: Outcome) {
        if let Assumption::Devices(grant) = assumption {
            return self.finish_grant(pod, grant, outcome);
        }
        let Err(failure) = outcome else { return };
        self.fail_reservation(&pod.uid, VOLUME_BINDING, &format!("binding volumes: {}", failure.message));
        let storage = &self.snapshot.storage;
        match assumption {
            Assumption::Volume { before, after }
                if storage.volumes.get(&ObjectKey::of(&*after)) == Some(&after) =>
            {
                self.take_volume(&after, Some(before))
            }
            Assumption::Claim { before, after }
                if storage.claims.get(&ObjectKey::of(&*after)) == Some(&after) =>
            {
                self.take_claim(&after, Some(before))
            }
            Assumption::Volume { .. } | Assumption::Claim { .. } | Assumption::Devices(_) => {}
        }
    }

    pub(super) fn acknowledge(&mut self, uid: &Uid) {
        if let Some(stage @ Stage::Binding) = self.assumed.get_mut(uid) {
            *stage = Stage::Bound;
            self.end_attempt(uid, Status::Success);
        }
    }

    /// Frees the room of a pod, assumed or bound.
    pub(super) fn release(&mut self, uid: &Uid) {
        self.set_stage(uid, None);
        self.abandon_holds(uid);
        if let Some((pod, node)) = self.snapshot.remove_pod(uid) {
            self.notify_left(&pod, &node);
            self.unpark_nominated(&node);
            pod.group.as_ref().inspect(|group| self.review_group(group));
        }
    }

    /// Keeps the indexes of reserved pods in step.
    pub(super) fn set_stage(&mut self, uid: &Uid, stage: Option<Stage>) {
        let group = self.queue.get(uid).and_then(|pod| self.group_of(pod));
        if let Some(Stage::Reserved { deadline, .. }) = self.assumed.remove(uid) {
            if let Some(deadline) = deadline {
                self.deadlines.remove(&(deadline, uid.clone()));
            }
            if let Some(group) = &group {
                self.ready_members.remove(group, uid);
                self.unready_members.remove(group, uid);
            }
        }
        if let Some(Stage::Reserved { deadline, .. }) = stage {
            self.deadlines.extend(deadline.map(|deadline| (deadline, uid.clone())));
            if let Some(group) = group {
                let members =
                    if deadline.is_some() { &mut self.unready_members } else { &mut self.ready_members };
                members.insert(group, uid.clone());
            }
        }
        self.assumed.extend(stage.map(|stage| (uid.clone(), stage)));
    }

    pub(super) fn bind(&mut self, pod: &Arc<PodFacts>) {
        let node = self.snapshot.placed(&pod.uid).expect("an assumed pod is placed").1.name.clone();
        self.time_pre_bind(pod, Status::Success);
        self.set_stage(&pod.uid, Some(Stage::Binding));
        self.end_holds(&pod.uid);
        self.outbox.push_back(Write { pod: pod.clone(), step: Step::Bind { node } });
    }

    pub(super) fn time_pre_bind(&self, pod: &PodFacts, status: Status) {
        if let (Some(Stage::Reserved { since, .. }), Some(profile)) =
            (self.assumed.get(&pod.uid), self.policy.profile_of(pod))
        {
            metrics::extension_point(profile.name, "PreBind", status, self.now - *since);
        }
    }

    /// The first deadline among the plugins that still wait.
    fn pre_bind(&self, pod: &PodFacts, since: Instant) -> Result<Option<Instant>, String> {
        let (_, node) = self.snapshot.placed(&pod.uid).expect("an assumed pod is placed");
        if node.node.is_none() {
            return Err(format!("node {:?} not found", node.name));
        }
        let mut deadlines = Vec::new();
        for Enabled { name, plugin, .. } in
            self.policy.profile_of(pod).into_iter().flat_map(|profile| &profile.filters)
        {
            match plugin.pre_bind(pod, node, &self.snapshot).map_err(|error| pre_bind_error(name, &error))? {
                Some(wait) if since + wait.timeout <= self.now => {
                    return Err(pre_bind_error(name, wait.overdue));
                }
                wait => deadlines.extend(wait.map(|wait| since + wait.timeout)),
            }
        }
        Ok(deadlines.into_iter().min())
    }
}

fn pre_bind_error(plugin: &str, error: &str) -> String {
    format!("running PreBind plugin {plugin:?}: {error}")
}
