//! Keeps a job from counting with pods that are older than its status.
//!
//! Jobs and pods come by two watches. After another process has counted, this could happen:
//! ```text
//! other:  notes pod ── removes its finalizer ── counts it and drops the uid
//! here:                                         sees that status, but the pod still with its finalizer ── notes it again
//! ```
//! So counters that this process did not write are used only after a live list has confirmed the cached pods. That is one
//! list per running job and change of leader.

use std::collections::BTreeSet;
use std::fmt;

use async_trait::async_trait;
use balsa_controller_runtime::limits::CACHE_CATCH_UP;
use balsa_controller_runtime::object::{
    has_finalizer, is_controlled_by, key_of, namespace_of, revision_of, uid_of,
};
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use balsa_controller_runtime::target::{KindRef, resource_type};
use balsa_machinery::Selector;
use balsa_machinery::labels::matches;
use jiff::Timestamp;
use k8s_openapi::api::batch::v1::{Job, JobStatus, UncountedTerminatedPods};
use k8s_openapi::api::core::v1::Pod;

use super::TRACKING;
use super::view::View;

/// The counters that this process last wrote or confirmed.
#[derive(Default, PartialEq)]
pub struct Counters {
    succeeded: i32,
    failed: i32,
    noted: UncountedTerminatedPods,
}

/// The uids of the pods that had the finalizer at a revision.
#[derive(Default)]
struct Tracked {
    revision: u64,
    uids: BTreeSet<String>,
}

struct ConfirmPods {
    job: Job,
    cached: BTreeSet<String>,
}

impl Counters {
    pub fn of(job: &Job) -> Self {
        let JobStatus { succeeded, failed, uncounted_terminated_pods: noted, .. } =
            job.status.clone().unwrap_or_default();
        Self {
            succeeded: succeeded.unwrap_or(0),
            failed: failed.unwrap_or(0),
            noted: noted.unwrap_or_default(),
        }
    }
}

/// The question that must be answered before the job may count, if any.
pub fn doubt(world: &World, view: &View<'_>) -> Option<Action> {
    let is_ours = *world.memory.recall::<Counters>(view.job).unwrap_or_default() == Counters::of(view.job);
    let listed = world.memory.recall::<Tracked>(view.job).unwrap_or_default();
    let tracked = || view.pods.iter().map(|pod| &pod.metadata).filter(|pod| has_finalizer(pod, TRACKING));
    // A lagging watch may only now show a pod that had come and gone before the list.
    let is_behind =
        tracked().any(|pod| revision_of(pod) <= listed.revision && !listed.uids.contains(uid_of(pod)));
    let cached = tracked().map(|pod| uid_of(pod).to_owned());
    (!is_ours || is_behind)
        .then(|| Action::ask(ConfirmPods { job: view.job.clone(), cached: cached.collect() }))
}

#[async_trait]
impl Question for ConfirmPods {
    async fn ask(self: Box<Self>, outside: &dyn Outside, _: &World, _: Timestamp) -> Answer {
        let (job, meta) = (&self.job, &self.job.metadata);
        let selector = job.spec.as_ref().and_then(|spec| spec.selector.clone()).unwrap_or_default();
        let labels = Selector::from_map(&selector.match_labels.clone().unwrap_or_default());
        let live =
            outside.labelled(&resource_type(&KindRef::of::<Pod>(meta)), namespace_of(meta), &labels).await?;
        let tracked = live.items.iter().map(|pod| &pod.metadata).filter(|pod| {
            has_finalizer(pod, TRACKING)
                && is_controlled_by(pod, meta)
                && matches(&selector, pod.labels.as_ref())
        });
        let uids: BTreeSet<_> = tracked.map(|pod| uid_of(pod).to_owned()).collect();
        if uids != self.cached {
            return Ok(vec![Action::LookAgain { after: CACHE_CATCH_UP }]);
        }
        let tracked = Tracked { revision: live.resource_version.parse().unwrap_or(0), uids };
        Ok(vec![Action::remember(job, tracked), Action::remember(job, Counters::of(job)), Action::PlanAgain])
    }
}

impl fmt::Display for ConfirmPods {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "confirm the pods of Job {}", key_of(&self.job.metadata))
    }
}
