//! job: runs pods to their end, as often as the job wants.
//!
//! In: jobs and their pods. Out: pods, as many side by side as wanted; counters in the status; at the end a verdict.
//!
//! The end of a pod is neither lost nor counted twice: each pod has a finalizer. When it has ended, its uid is noted in the
//! status (`uncountedTerminatedPods`), then the finalizer goes, then the uid becomes part of a counter. Source: KEP-2307, the
//! Job documentation and the controller of Kubernetes 1.36 (behaviour).

mod backoff;
mod count;
mod failure;
mod handover;
mod indexes;
mod manage;
mod new_pod;
mod plan;
mod strays;
mod verdict;
mod view;

use balsa_client::ObjectKey;
use balsa_controller_runtime::names::JOB_TRACKING_FINALIZER as TRACKING;
use balsa_controller_runtime::object::{controller_of, has_finalizer, namespace_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, World};
use balsa_machinery::labels::matches;

use super::claim::claimants;
pub use plan::plan;
pub use verdict::{COMPLETE, ended};

pub const CONTROLLER: Controller =
    Controller { name: "job-controller", workers: 5, keys: &keys, plan: &plan };

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Job(delta) => vec![delta.key()],
        Change::Pod(delta) => {
            let mut keys = claimants(&world.jobs, delta, |job, pod| {
                let selector = job.spec.as_ref().and_then(|spec| spec.selector.as_ref());
                selector.is_some_and(|selector| matches(selector, pod.metadata.labels.as_ref()))
            });
            if let Some(pod) = &delta.new
                && controller_of(&pod.metadata).is_none()
                && has_finalizer(&pod.metadata, TRACKING)
            {
                keys.push(strays::of_nobody(namespace_of(&pod.metadata)));
            }
            keys
        }
        _ => Vec::new(),
    }
}
