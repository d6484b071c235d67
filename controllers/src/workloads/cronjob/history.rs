//! Ended jobs: so many of each kind are kept, the latest.

use std::sync::Arc;

use balsa_controller_runtime::object::{is_deleting, name_of, reference_to};
use balsa_controller_runtime::reconcile::world::action::{Action, Announce};
use balsa_controller_runtime::target::{Deletion, Target};
use k8s_openapi::api::batch::v1::{CronJob, Job};

use crate::workloads::job::{COMPLETE, ended};

pub fn prune(cron_job: &CronJob, jobs: &[Arc<Job>]) -> Vec<Action> {
    let spec = &cron_job.spec;
    let limits = [(true, spec.successful_jobs_history_limit), (false, spec.failed_jobs_history_limit)];
    let of_kind = |(succeeded, limit): (bool, Option<i32>)| {
        let is_of_kind = |job: &&Arc<Job>| ended(job).is_some_and(|end| (end.type_ == COMPLETE) == succeeded);
        let mut jobs: Vec<_> = jobs.iter().filter(is_of_kind).cloned().collect();
        let start =
            |job: &Job| job.status.as_ref().and_then(|status| status.start_time.as_ref()).map(|time| time.0);
        // Those that never began come last.
        jobs.sort_by_cached_key(|job| (start(job).is_none(), start(job), job.metadata.name.clone()));
        let kept = limit.map_or(jobs.len(), |limit| usize::try_from(limit).unwrap_or(0));
        jobs.truncate(jobs.len().saturating_sub(kept));
        jobs
    };
    let surplus = limits.into_iter().flat_map(of_kind).filter(|job| !is_deleting(&job.metadata));
    surplus.map(|job| delete(cron_job, &job)).collect()
}

pub fn delete(cron_job: &CronJob, job: &Job) -> Action {
    let name = name_of(&job.metadata);
    let announce = Announce {
        regarding: reference_to(cron_job),
        success: ("SuccessfulDelete", format!("Deleted job {name}")),
        failure: ("FailedDelete", "Deleted job: ".to_owned()),
    };
    let options = Deletion { grace_seconds: None, propagation: Some("Background") };
    Action::Delete { target: Target::of(job), options, announce: Some(announce) }
}
