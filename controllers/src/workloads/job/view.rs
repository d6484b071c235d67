//! A job and its pods, as one plan sees them.

use std::sync::Arc;

use balsa_controller_runtime::object::{annotation, has_finalizer, is_deleting};
use balsa_controller_runtime::pod::{is_active, is_terminated, phase};
use jiff::Timestamp;
use k8s_openapi::api::batch::v1::{Job, JobSpec};
use k8s_openapi::api::core::v1::Pod;

use super::TRACKING;
use super::failure::{Judgement, judge};

pub const INDEX: &str = "batch.kubernetes.io/job-completion-index";

pub struct View<'a> {
    pub job: &'a Job,
    pub spec: &'a JobSpec,
    pub pods: Vec<Arc<Pod>>,
    pub now: Timestamp,
}

impl View<'_> {
    pub fn is_indexed(&self) -> bool {
        self.spec.completion_mode.as_deref() == Some("Indexed")
    }

    pub fn is_suspended(&self) -> bool {
        self.spec.suspend == Some(true)
    }

    pub fn is_going(&self) -> bool {
        is_deleting(&self.job.metadata)
    }

    /// Whether a pod on its way out keeps its place until it has ended.
    pub fn replaces_only_failed(&self) -> bool {
        self.spec.pod_replacement_policy.as_deref() == Some("Failed")
            || self.spec.pod_failure_policy.is_some()
    }

    /// The number of a pod, if the job has it.
    pub fn index_of(&self, pod: &Pod) -> Option<i32> {
        let index: i32 = annotation(&pod.metadata, INDEX)?.parse().ok()?;
        (0..self.spec.completions.unwrap_or(0)).contains(&index).then_some(index)
    }

    /// Whether the pod's end is still to be counted for this job.
    pub fn is_tracked(&self, pod: &Pod) -> bool {
        has_finalizer(&pod.metadata, TRACKING) && (!self.is_indexed() || self.index_of(pod).is_some())
    }

    /// Failed, or deleted where that counts as a failure: it may never get to say so itself.
    pub fn has_failed(&self, pod: &Pod) -> bool {
        let is_lost = is_deleting(&pod.metadata) && !self.replaces_only_failed();
        phase(pod) == "Failed" || (is_lost && phase(pod) != "Succeeded")
    }

    /// Whether a failed pod counts towards the limits.
    pub fn failure_counts(&self, pod: &Pod) -> bool {
        !matches!(judge(self.spec.pod_failure_policy.as_ref(), pod), Judgement::Ignored)
    }

    pub fn active(&self) -> impl Iterator<Item = &Arc<Pod>> {
        self.pods.iter().filter(|pod| is_active(pod))
    }

    /// On their way out, and not ended.
    pub fn terminating(&self) -> impl Iterator<Item = &Arc<Pod>> {
        self.pods.iter().filter(|pod| is_deleting(&pod.metadata) && !is_terminated(pod))
    }
}
