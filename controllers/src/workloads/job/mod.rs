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
use balsa_controller_runtime::driver::Controller;
use balsa_controller_runtime::names::JOB_TRACKING_FINALIZER as TRACKING;
use balsa_controller_runtime::object::{controller_key, controller_of, has_finalizer, key_of, namespace_of};
use balsa_controller_runtime::world::{Change, World};
use balsa_machinery::labels::matches;
use k8s_openapi::api::batch::v1::Job;

use super::claim::adopters;
pub use plan::plan;
pub use verdict::{COMPLETE, ended};

pub const CONTROLLER: Controller = Controller { name: "job-controller", workers: 5, keys, plan };

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Job(delta) => vec![key_of(&delta.latest().metadata)],
        Change::Pod(delta) => {
            let mut keys: Vec<_> =
                delta.states().filter_map(|pod| controller_key::<Job>(&pod.metadata)).collect();
            if let Some(pod) = &delta.new {
                keys.extend(adopters(&world.jobs, &**pod, |job| {
                    let selector = job.spec.as_ref().and_then(|spec| spec.selector.as_ref());
                    selector.is_some_and(|selector| matches(selector, pod.metadata.labels.as_ref()))
                }));
                if controller_of(&pod.metadata).is_none() && has_finalizer(&pod.metadata, TRACKING) {
                    keys.push(strays::of_nobody(namespace_of(&pod.metadata)));
                }
            }
            keys
        }
        _ => Vec::new(),
    }
}
