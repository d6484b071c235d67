//! The life of a pod's hold on the devices of a resource claim.
//!
//! ```text
//! Writing ──stored──► Written ──the watch shows it, and the pod is bound──► (ends)
//!   │  │                 │ the attempt ends
//!   │  └──failed──────► Releasing ──the server has undone it──► (ends)
//!   └──the attempt ends──► Abandoned ──the write ends──► Releasing
//! ```
//! After a failed binding the claim stays reserved for the pod, since the binding may have been stored all the same.

use std::sync::Arc;
use std::time::Duration;

use balsa_client::ObjectKey;
use k8s_openapi::api::resource::v1::ResourceClaim;

use super::State;
use crate::act::{Failure, Outcome, Step, Write};
use crate::devices::{Grant, Hold, Progress, allocation};
use crate::facts::PodFacts;
use crate::limits::WRITE_TIMEOUT;
use crate::plugin::Event;
use crate::plugins::DYNAMIC_RESOURCES;

impl State {
    pub(super) fn take_resource_claim(&mut self, last: &ResourceClaim, new: Option<Arc<ResourceClaim>>) {
        let (key, claims) = (ObjectKey::of(last), &mut self.snapshot.devices.claims);
        let before = claims.get(&key).and_then(|old| allocation::of(old));
        let concerns_others =
            new.as_ref().is_none_or(|new| before.is_some() && before != allocation::of(new));
        claims.set(&key, new);
        let holders: Vec<_> = claims.holds_on(&key).map(|hold| hold.pod.uid.clone()).collect();
        self.queue.notify(Event::Devices((!concerns_others).then_some(&key)), &self.snapshot);
        holders.iter().for_each(|uid| self.check_reservation(uid));
    }

    pub(super) fn finish_grant(&mut self, pod: Arc<PodFacts>, grant: Arc<Grant>, outcome: Outcome) {
        let claims = &mut self.snapshot.devices.claims;
        let is_wanted = claims
            .holds_of(&pod.uid)
            .any(|hold| hold.grant.key == grant.key && hold.progress == Progress::Writing);
        match outcome {
            Ok(revision) if is_wanted => {
                claims.hold(&pod, &grant, Progress::Written { revision });
                self.check_reservation(&pod.uid);
            }
            Ok(_) => self.release_claim(pod, grant, Duration::ZERO),
            Err(Failure { message, may_land }) => {
                // A release must not overtake a write that the server is still working on.
                self.release_claim(pod.clone(), grant, if may_land { WRITE_TIMEOUT } else { Duration::ZERO });
                self.fail_reservation(&pod.uid, DYNAMIC_RESOURCES, &message);
            }
        }
    }

    pub(super) fn abandon_holds(&mut self, uid: &str) {
        for Hold { pod, grant, progress } in self.holds_of(uid) {
            match progress {
                Progress::Writing => self.snapshot.devices.claims.hold(&pod, &grant, Progress::Abandoned),
                Progress::Written { .. } => self.release_claim(pod, grant, Duration::ZERO),
                Progress::Abandoned | Progress::Releasing => {}
            }
        }
    }

    /// The caller has checked that the watch shows all of them.
    pub(super) fn end_holds(&mut self, uid: &str) {
        self.holds_of(uid)
            .iter()
            .for_each(|hold| self.snapshot.devices.claims.end_hold(uid, &hold.grant.key));
    }

    pub(super) fn release_idle_claim(&mut self, pod: Arc<PodFacts>, grant: Arc<Grant>) {
        if self.snapshot.devices.claims.holds_on(&grant.key).next().is_none() {
            self.release_claim(pod, grant, Duration::ZERO);
        }
    }

    pub(super) fn finish_release(&mut self, pod: &PodFacts, grant: &Grant) {
        self.snapshot.devices.claims.end_hold(&pod.uid, &grant.key);
        self.queue.notify(Event::Devices(None), &self.snapshot);
    }

    fn release_claim(&mut self, pod: Arc<PodFacts>, grant: Arc<Grant>, delay: Duration) {
        self.snapshot.devices.claims.hold(&pod, &grant, Progress::Releasing);
        self.write_after(delay, Write { pod, step: Step::Release(grant) });
    }

    fn holds_of(&self, uid: &str) -> Vec<Hold> {
        self.snapshot.devices.claims.holds_of(uid).cloned().collect()
    }
}
