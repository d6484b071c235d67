//! The status of a cron job: which of its jobs run, and when one last succeeded.

use std::sync::Arc;

use balsa_controller_runtime::object::{annotation, name_of, reference_to, uid_of};
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use k8s_openapi::api::batch::v1::{CronJob, CronJobStatus, Job};
use k8s_openapi::api::core::v1::ObjectReference;

use crate::workloads::job::{COMPLETE, ended};

/// On jobs that the schedule made, and not a user (`kubectl create job --from`).
pub const SCHEDULED_AT: &str = "batch.kubernetes.io/cronjob-scheduled-timestamp";

/// The status as its jobs are now, and what there is to tell about the change.
pub fn follow(cron_job: &CronJob, jobs: &[Arc<Job>]) -> (CronJobStatus, Vec<Action>) {
    let mut status = cron_job.status.clone().unwrap_or_default();
    let mut active = status.active.take().unwrap_or_default();
    let mut notes = Vec::new();
    let note = |reason: &str, message| Action::note(cron_job, Severity::Normal, reason, message);
    active.retain(|reference| {
        let name = reference.name.as_deref().unwrap_or_default();
        let job = jobs.iter().find(|job| Some(uid_of(&job.metadata)) == reference.uid.as_deref());
        match job.map(|job| ended(job)) {
            None => notes.push(note("MissingJob", format!("Active job went missing: {name}"))),
            Some(Some(end)) => {
                let message = format!("Saw completed job: {name}, condition: {}", end.type_);
                notes.push(note("SawCompletedJob", message));
            }
            Some(None) => return true,
        }
        false
    });
    for job in jobs.iter().filter(|job| ended(job).is_none()) {
        let is_listed = active.iter().any(|reference| reference.uid == job.metadata.uid);
        if !is_listed && annotation(&job.metadata, SCHEDULED_AT).is_some() {
            active.push(reference(job));
        }
    }
    let successes = jobs.iter().filter(|job| ended(job).is_some_and(|end| end.type_ == COMPLETE));
    let last = successes.filter_map(|job| job.status.as_ref()?.completion_time.clone()).max();
    status.last_successful_time = status.last_successful_time.max(last);
    status.active = Some(active).filter(|active| !active.is_empty());
    (status, notes)
}

/// Without the revision: it would be another one after each change of the job.
fn reference(job: &Job) -> ObjectReference {
    ObjectReference { resource_version: None, ..reference_to(job) }
}

/// Whether a job of this name is among those that run.
pub fn has_active(status: &CronJobStatus, name: &str) -> bool {
    status.active.iter().flatten().any(|reference| reference.name.as_deref() == Some(name))
}

/// The jobs that run, as far as they are known.
pub fn running<'j>(status: &'j CronJobStatus, jobs: &'j [Arc<Job>]) -> impl Iterator<Item = &'j Arc<Job>> {
    jobs.iter().filter(|job| has_active(status, name_of(&job.metadata)))
}
