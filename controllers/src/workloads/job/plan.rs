//! Plans one job: the status first, since it keeps what would be lost with the pods, then the pods.

use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{api_time, has_finalizer, namespace_of, time_until, uid_of};
use balsa_controller_runtime::pod::is_ready;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::reconcile::world::{OWNER, World, owned_by};
use jiff::Timestamp;
use k8s_openapi::api::batch::v1::{Job, JobStatus};
use k8s_openapi::api::core::v1::Pod;

use super::count::{self, Ended};
use super::handover::{Counters, doubt};
use super::manage::{manage, untrack};
use super::verdict::{self, Verdict, set_condition};
use super::view::View;
use super::{TRACKING, strays};
use crate::workloads::claim::claim_if;
use crate::workloads::replicaset::nonzero;
use crate::workloads::template::delete_pod;

/// In `managedBy`: this controller.
const OURS: &str = "kubernetes.io/job-controller";

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let job = world.jobs.find(key);
    let mut actions = strays::release(world, key, job.as_deref(), now);
    let Some(job) = job else { return actions };
    let Some(spec) = &job.spec else { return actions };
    if spec.managed_by.as_ref().is_some_and(|manager| manager != OURS) {
        return actions;
    }
    if verdict::ended(&job).is_some() {
        let pods = world.pods.by_index(OWNER, &owned_by(namespace_of(&job.metadata), uid_of(&job.metadata)));
        let tracked = pods.iter().filter(|pod| has_finalizer(&pod.metadata, TRACKING));
        actions.extend(tracked.map(|pod| untrack(pod)));
        return actions;
    }
    let Some(selector) = &spec.selector else { return actions };
    let claim = claim_if(&*job, selector, &world.pods, Some(TRACKING), |_| true);
    if !claim.actions.is_empty() {
        // Counting begins with pods that are the job's own.
        actions.extend(claim.actions);
        return actions;
    }
    let view = View { job: &job, spec, pods: claim.owned, now };
    actions.extend(doubt(world, &view).map_or_else(|| run(&view), |question| vec![question]));
    actions
}

fn run(view: &View<'_>) -> Vec<Action> {
    let mut status = view.job.status.clone().unwrap_or_default();
    count::settle(&mut status, &view.pods);
    let active: Vec<&Arc<Pod>> = view.active().collect();
    status.active = nonzero(active.len() as i32);
    status.ready = Some(active.iter().filter(|pod| is_ready(pod)).count() as i32);
    status.terminating = Some(view.terminating().count() as i32);
    if status.start_time.is_none() && !view.is_suspended() {
        status.start_time = Some(api_time(view.now));
    }
    let ended = Ended::of(view, &status);
    let verdict = verdict::of(view, &status, &ended);
    let may_go = count::note(view, &mut status, &ended, verdict.as_ref());
    let mut notes = Vec::new();
    match &verdict {
        Some(verdict) => {
            let is_last = active.is_empty() && status.terminating == Some(0) && may_go.is_empty();
            verdict.write(&mut status, is_last, view.now);
            if is_last {
                notes.extend(tell(view, verdict, &status));
            }
        }
        None => notes.extend(suspension(view, &mut status)),
    }
    let mut actions = Vec::new();
    let deadline = verdict::deadline(view, &status).filter(|_| verdict.is_none());
    if view.job.status.as_ref() != Some(&status) {
        let job = Job { status: Some(status), ..view.job.clone() };
        let remember = Action::remember(&job, Counters::of(&job));
        actions.extend([Action::update_status(job), remember]);
    }
    actions.extend(notes);
    let untracked: Vec<_> = may_go.iter().map(|pod| untrack(pod)).collect();
    if view.is_going() {
        actions.extend(untracked);
        return actions;
    }
    let managed = match verdict {
        Some(_) => active.iter().map(|pod| delete_pod(view.job, pod)).collect(),
        None => manage(view, &ended),
    };
    actions.push(Action::apart([untracked, managed]));
    let after = deadline.and_then(|deadline| time_until(deadline, view.now));
    actions.extend(after.map(|after| Action::LookAgain { after }));
    actions
}

fn tell(view: &View<'_>, verdict: &Verdict, status: &JobStatus) -> Vec<Action> {
    if !verdict.is_success {
        return vec![Action::note(view.job, Severity::Warning, &verdict.reason, verdict.message.clone())];
    }
    let mut notes = Vec::new();
    if view.spec.completions.is_some_and(|wanted| status.succeeded.unwrap_or(0) > wanted) {
        let message = "Too many succeeded pods running after completion count reached".to_owned();
        notes.push(Action::note(view.job, Severity::Warning, "TooManySucceededPods", message));
    }
    notes.push(Action::note(view.job, Severity::Normal, "Completed", "Job completed".to_owned()));
    notes
}

/// The time of a job stands still while it is suspended: it begins anew when the job goes on.
fn suspension(view: &View<'_>, status: &mut JobStatus) -> Option<Action> {
    let holds = view.is_suspended();
    let (event, reason, message) = if holds {
        ("Suspended", "JobSuspended", "Job suspended")
    } else {
        ("Resumed", "JobResumed", "Job resumed")
    };
    if !set_condition(status, "Suspended", holds, reason, message, view.now) {
        return None;
    }
    status.start_time = (!holds).then(|| api_time(view.now));
    Some(Action::note(view.job, Severity::Normal, event, message.to_owned()))
}
