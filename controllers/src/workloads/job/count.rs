//! Which pods have ended, and how: counters that miss nothing and count nothing twice.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use balsa_controller_runtime::object::{has_finalizer, uid_of};
use balsa_controller_runtime::pod::{is_active, phase};
use k8s_openapi::api::batch::v1::JobStatus;
use k8s_openapi::api::core::v1::Pod;

use super::TRACKING;
use super::backoff::ended_at;
use super::failure::{Judgement, judge};
use super::indexes::Indexes;
use super::new_pod::failures_of;
use super::verdict::Verdict;
use super::view::View;
use crate::limits::JOB_PODS_NOTED;
use crate::workloads::replicaset::nonzero;

/// Adds to the counters the noted pods that have let go of their finalizers.
pub fn settle(status: &mut JobStatus, pods: &[Arc<Pod>]) {
    let tracked = pods.iter().filter(|pod| has_finalizer(&pod.metadata, TRACKING));
    let tracked: HashSet<&str> = tracked.map(|pod| uid_of(&pod.metadata)).collect();
    let count = |uids: &mut Option<Vec<String>>, counter: &mut Option<i32>| {
        let mut left = uids.take().unwrap_or_default();
        let noted = left.len();
        left.retain(|uid| tracked.contains(uid.as_str()));
        *counter = nonzero(counter.unwrap_or(0).saturating_add((noted - left.len()) as i32));
        *uids = Some(left).filter(|left| !left.is_empty());
    };
    let noted = status.uncounted_terminated_pods.get_or_insert_default();
    count(&mut noted.succeeded, &mut status.succeeded);
    count(&mut noted.failed, &mut status.failed);
}

/// What has ended so far, whether the status says so already or not.
pub struct Ended {
    pub succeeded: i32,
    pub failed: i32,
    pub completed: Indexes,
    /// Only where each number has its own limit of failures.
    pub failed_indexes: Option<Indexes>,
    /// The last failed pod of each number that is to be tried again. It stays until it is replaced: the new pod takes the
    /// count of failures over from it.
    pub to_replace: BTreeMap<i32, Arc<Pod>>,
}

impl Ended {
    pub fn of(view: &View<'_>, status: &JobStatus) -> Self {
        let noted = status.uncounted_terminated_pods.as_ref();
        let noted: HashSet<&str> = noted
            .into_iter()
            .flat_map(|noted| noted.succeeded.iter().chain(&noted.failed).flatten())
            .map(String::as_str)
            .collect();
        let tracked = || view.pods.iter().filter(|pod| view.is_tracked(pod));
        let has_succeeded = |pod: &&Arc<Pod>| phase(pod) == "Succeeded";
        let fresh = || tracked().filter(|pod| !noted.contains(uid_of(&pod.metadata)));
        let noted_as = |succeeded: bool| {
            let noted = status.uncounted_terminated_pods.as_ref();
            let uids = noted
                .and_then(|noted| if succeeded { noted.succeeded.as_ref() } else { noted.failed.as_ref() });
            uids.map_or(0, Vec::len) as i32
        };
        let failed = fresh().filter(|pod| view.has_failed(pod) && view.failure_counts(pod)).count() as i32;
        let mut ended = Self {
            succeeded: status.succeeded.unwrap_or(0)
                + noted_as(true)
                + fresh().filter(has_succeeded).count() as i32,
            failed: status.failed.unwrap_or(0) + noted_as(false) + failed,
            completed: Indexes::default(),
            failed_indexes: None,
            to_replace: BTreeMap::new(),
        };
        if !view.is_indexed() {
            return ended;
        }
        let end = view.spec.completions.unwrap_or(0);
        let parse = |text: &Option<String>| Indexes::parse(text.as_deref().unwrap_or_default(), end);
        let completed = tracked().filter(has_succeeded).filter_map(|pod| view.index_of(pod));
        // An index ends once: the API server refuses one that is both completed and failed.
        let given_up = parse(&status.failed_indexes);
        ended.completed =
            parse(&status.completed_indexes).with_each(completed.filter(|index| !given_up.has(*index)));
        ended.succeeded = ended.completed.len();
        if let Some(limit) = view.spec.backoff_limit_per_index {
            let failed = tracked().filter(|pod| fails_index(view, pod, limit));
            let failed = failed.filter_map(|pod| view.index_of(pod));
            let failed_indexes = given_up.with_each(failed.filter(|index| !ended.completed.has(*index)));
            ended.to_replace = to_replace(view, &ended.completed.and(&failed_indexes));
            ended.failed_indexes = Some(failed_indexes);
        }
        ended
    }
}

fn fails_index(view: &View<'_>, pod: &Pod, limit: i32) -> bool {
    view.has_failed(pod)
        && match judge(view.spec.pod_failure_policy.as_ref(), pod) {
            Judgement::FailsIndex => true,
            Judgement::Ignored => false,
            Judgement::Counts | Judgement::FailsJob(_) => failures_of(pod).counted >= limit,
        }
}

fn to_replace(view: &View<'_>, over: &Indexes) -> BTreeMap<i32, Arc<Pod>> {
    let active: HashSet<i32> = view.active().filter_map(|pod| view.index_of(pod)).collect();
    let mut found: BTreeMap<i32, Arc<Pod>> = BTreeMap::new();
    for pod in view.pods.iter().filter(|pod| view.is_tracked(pod) && view.has_failed(pod)) {
        let Some(index) = view.index_of(pod).filter(|index| !over.has(*index) && !active.contains(index))
        else {
            continue;
        };
        let order = |pod: &Pod| (failures_of(pod).all(), ended_at(pod));
        if found.get(&index).is_none_or(|other| order(other) <= order(pod)) {
            found.insert(index, pod.clone());
        }
    }
    found
}

/// Notes in the status what has ended. Returns the pods that may go when the status is written.
pub fn note(
    view: &View<'_>,
    status: &mut JobStatus,
    ended: &Ended,
    verdict: Option<&Verdict>,
) -> Vec<Arc<Pod>> {
    if view.is_indexed() {
        status.completed_indexes = Some(ended.completed.to_string()).filter(|text| !text.is_empty());
        status.succeeded = nonzero(ended.completed.len());
        status.failed_indexes = ended.failed_indexes.as_ref().map(Indexes::to_string);
    }
    let noted = status.uncounted_terminated_pods.get_or_insert_default();
    let mut succeeded = noted.succeeded.take().unwrap_or_default();
    let mut failed = noted.failed.take().unwrap_or_default();
    let before: HashSet<String> = succeeded.iter().chain(&failed).cloned().collect();
    let mut may_go = Vec::new();
    for pod in view.pods.iter().filter(|pod| has_finalizer(&pod.metadata, TRACKING)) {
        let uid = uid_of(&pod.metadata);
        if before.contains(uid) {
            may_go.push(pod.clone());
            continue;
        }
        let is_full = succeeded.len() + failed.len() >= JOB_PODS_NOTED;
        if is_full || !is_over(view, ended, verdict, pod) {
            continue;
        }
        may_go.push(pod.clone());
        if !view.is_tracked(pod) {
            continue;
        }
        if phase(pod) == "Succeeded" {
            // The number in `completedIndexes` says as much.
            if !view.is_indexed() {
                succeeded.push(uid.to_owned());
            }
        } else if is_failure(view, verdict, pod) && view.failure_counts(pod) {
            failed.push(uid.to_owned());
        }
    }
    noted.succeeded = Some(succeeded).filter(|uids| !uids.is_empty());
    noted.failed = Some(failed).filter(|uids| !uids.is_empty());
    may_go
}

/// Whether nothing is expected of the pod any more.
fn is_over(view: &View<'_>, ended: &Ended, verdict: Option<&Verdict>, pod: &Pod) -> bool {
    if view.is_going() {
        return true;
    }
    if is_active(pod) {
        return false;
    }
    let is_kept = || {
        let kept = view.index_of(pod).and_then(|index| ended.to_replace.get(&index));
        kept.is_some_and(|kept| kept.metadata.uid == pod.metadata.uid)
    };
    verdict.is_some() || phase(pod) == "Succeeded" || (view.has_failed(pod) && !is_kept())
}

/// Pods that are stopped because the job has failed have failed with it; those of a job that has succeeded are just
/// not needed any more.
fn is_failure(view: &View<'_>, verdict: Option<&Verdict>, pod: &Pod) -> bool {
    phase(pod) == "Failed" || verdict.map_or_else(|| view.has_failed(pod), |verdict| !verdict.is_success)
}
