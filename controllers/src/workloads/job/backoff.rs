//! The pause before a new pod after failures: 10 seconds, twice as long after each, at most 10 minutes.

use std::time::Duration;

use balsa_base::backoff::Backoff;
use balsa_controller_runtime::object::{created_at, has_finalizer, is_deleting, plus_seconds, time_until};
use balsa_controller_runtime::pod::{condition, phase};
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Pod;

use super::TRACKING;
use super::view::View;
use crate::limits::{JOB_BACKOFF_FIRST, JOB_BACKOFF_MAX};

/// The rest of the pause for the whole job. Only failures after the last success count.
pub fn of_job(view: &View<'_>) -> Option<Duration> {
    // What the job itself took away has no finalizer any more.
    let was_removed = |pod: &Pod| is_deleting(&pod.metadata) && !has_finalizer(&pod.metadata, TRACKING);
    let pods = || view.pods.iter().filter(|pod| !was_removed(pod));
    let succeeded = pods().filter(|pod| phase(pod) == "Succeeded").map(|pod| ended_at(pod)).max();
    let failed = pods().filter(|pod| view.has_failed(pod)).map(|pod| ended_at(pod));
    let failed: Vec<_> = failed.filter(|moment| succeeded.is_none_or(|last| *moment > last)).collect();
    rest(failed.len(), failed.iter().max().copied()?, view.now)
}

/// The rest of a pause that began with the last of some failures.
pub fn rest(failures: usize, last: Timestamp, now: Timestamp) -> Option<Duration> {
    let doublings = u32::try_from(failures.checked_sub(1)?).unwrap_or(u32::MAX);
    let pause = Backoff { first: JOB_BACKOFF_FIRST, longest: JOB_BACKOFF_MAX }.nth(doublings);
    let pause = SignedDuration::try_from(pause).unwrap_or(SignedDuration::MAX);
    time_until(last.saturating_add(pause).unwrap_or(Timestamp::MAX), now)
}

/// When a pod ended, as well as can be told.
pub fn ended_at(pod: &Pod) -> Timestamp {
    let containers = || pod.status.iter().flat_map(|status| status.container_statuses.iter().flatten());
    let ends = containers().map(|container| {
        let terminated = container.state.as_ref()?.terminated.as_ref()?;
        terminated.finished_at.as_ref().map(|time| time.0)
    });
    let unready = condition(pod, "Ready").filter(|ready| ready.status == "False");
    let deletion = pod
        .metadata
        .deletion_timestamp
        .as_ref()
        .map(|time| plus_seconds(time.0, -pod.metadata.deletion_grace_period_seconds.unwrap_or(0)));
    let last_end = ends.collect::<Option<Vec<_>>>().and_then(|ends| ends.into_iter().max());
    last_end
        .or_else(|| unready?.last_transition_time.as_ref().map(|time| time.0))
        .or(deletion)
        .unwrap_or_else(|| created_at(&pod.metadata))
}
