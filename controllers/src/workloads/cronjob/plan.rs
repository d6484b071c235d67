//! Plans one cron job: what became of its jobs, then the next one.

use std::sync::Arc;
use std::time::Duration;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{
    controller_reference, created_at, is_deleting, name_of, namespace_of, plus_seconds, reference_to,
    time_until, uid_of,
};
use balsa_controller_runtime::reconcile::questions::{IfGone, IfUnchanged};
use balsa_controller_runtime::reconcile::world::action::{Action, Announce, Severity};
use balsa_controller_runtime::reconcile::world::{OWNER, World, owned_by};
use balsa_controller_runtime::target::Target;
use balsa_machinery::cron::Schedule;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use k8s_openapi::api::batch::v1::{CronJob, CronJobSpec, CronJobStatus, Job};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};

use super::due::due;
use super::history;
use super::status::{SCHEDULED_AT, follow, has_active, running};

/// Beyond the next moment, so that it has surely come (stock: the same).
const CLOCK_SLACK: Duration = Duration::from_millis(100);

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(cron_job) = world.cron_jobs.find(key) else { return Vec::new() };
    let meta = &cron_job.metadata;
    let mut jobs = world.jobs.by_index(OWNER, &owned_by(namespace_of(meta), uid_of(meta)));
    jobs.sort_by_cached_key(|job| job.metadata.name.clone());
    let (mut status, notes) = follow(&cron_job, &jobs);
    let spec = &cron_job.spec;
    let mut step =
        Step { world, cron_job: &cron_job, spec, jobs: &jobs, now, actions: Vec::new(), new_job: None };
    if !is_deleting(meta) && spec.suspend != Some(true) {
        step.schedule(&mut status);
    }
    // The new job comes before the moment that it is for counts as served; its name keeps it from being made again.
    let mut actions = step.actions;
    if cron_job.status.clone().unwrap_or_default() != status {
        actions.push(Action::update_status(CronJob { status: Some(status), ..(*cron_job).clone() }));
    }
    actions.extend(notes);
    actions.extend(history::prune(&cron_job, &jobs));
    let Some(name) = step.new_job else { return actions };
    // Another leader may have made this job, and pruned it since. It changed the status before it pruned, so one of these
    // two questions, in this order, finds out.
    let then = vec![Action::ask(IfUnchanged { target: Target::exactly(&*cron_job), then: actions })];
    let job = ObjectKey::new(&key.namespace, name);
    if world.jobs.find(&job).is_some() {
        // The job is another owner's. The refused create tells the user.
        return then;
    }
    vec![Action::ask(IfGone { target: Target::named::<Job>(job, ""), then })]
}

struct Step<'a> {
    world: &'a World,
    cron_job: &'a CronJob,
    spec: &'a CronJobSpec,
    jobs: &'a [Arc<Job>],
    now: Timestamp,
    actions: Vec<Action>,
    /// The name of the job that `actions` create.
    new_job: Option<String>,
}

impl Step<'_> {
    fn schedule(&mut self, status: &mut CronJobStatus) {
        let Some((schedule, zone)) = self.read() else { return };
        let due = due(&schedule, &zone, self.since(status), self.now);
        if let Some(next) = due.next.and_then(|next| time_until(next, self.now)) {
            self.actions.push(Action::LookAgain { after: next + CLOCK_SLACK });
        }
        if due.next.is_none() && due.latest.is_none() {
            let message = format!("invalid schedule: {} : no date matches it", self.spec.schedule);
            self.tell(Severity::Warning, "InvalidSchedule", message);
        }
        let Some(moment) = due.latest else { return };
        if due.are_many {
            let message = "too many missed start times. Set or decrease .spec.startingDeadlineSeconds or check clock skew";
            self.tell(Severity::Warning, "TooManyMissedTimes", message.to_owned());
        }
        self.start(status, moment, &zone);
    }

    fn read(&mut self) -> Option<(Schedule, TimeZone)> {
        let zone = self.spec.time_zone.as_deref();
        let zone = match zone.map_or_else(|| Ok(self.world.settings.local_time_zone.clone()), TimeZone::get) {
            Ok(zone) => zone,
            Err(error) => {
                let message = format!("invalid timeZone: {:?}: {error}", zone.unwrap_or_default());
                self.tell(Severity::Warning, "UnknownTimeZone", message);
                return None;
            }
        };
        match self.spec.schedule.parse() {
            Ok(schedule) => Some((schedule, zone)),
            Err(error) => {
                let message = format!("unparseable schedule: {:?} : {error}", self.spec.schedule);
                self.tell(Severity::Warning, "UnparseableSchedule", message);
                None
            }
        }
    }

    /// Nothing is begun for moments before: they were served, or are too long ago.
    fn since(&self, status: &CronJobStatus) -> Timestamp {
        let created = created_at(&self.cron_job.metadata);
        let last = status.last_schedule_time.as_ref().map_or(created, |time| time.0);
        let deadline = self.spec.starting_deadline_seconds;
        deadline.map_or(last, |seconds| last.max(plus_seconds(self.now, -seconds)))
    }

    fn start(&mut self, status: &mut CronJobStatus, moment: Timestamp, zone: &TimeZone) {
        let name = format!("{}-{}", name_of(&self.cron_job.metadata), moment.as_second() / 60);
        let is_there = self.jobs.iter().any(|job| name_of(&job.metadata) == name);
        if !is_there && !has_active(status, &name) {
            let policy = self.spec.concurrency_policy.as_deref();
            if policy == Some("Forbid") && status.active.is_some() {
                let message =
                    "Not starting job because prior execution is running and concurrency policy is Forbid";
                return self.tell(Severity::Normal, "JobAlreadyActive", message.to_owned());
            }
            if policy == Some("Replace") {
                let replaced = running(status, self.jobs).filter(|job| !is_deleting(&job.metadata));
                self.actions.extend(replaced.map(|job| history::delete(self.cron_job, job)));
            }
            self.new_job = Some(name.clone());
            self.actions.push(self.create(name, moment, zone));
        }
        status.last_schedule_time = Some(Time(moment));
    }

    fn create(&self, name: String, moment: Timestamp, zone: &TimeZone) -> Action {
        let template = self.spec.job_template.metadata.clone().unwrap_or_default();
        let mut annotations = template.annotations.unwrap_or_default();
        let at = moment.to_zoned(zone.clone()).strftime("%Y-%m-%dT%H:%M:%S%:z").to_string();
        annotations.insert(SCHEDULED_AT.to_owned(), at.replace("+00:00", "Z"));
        let job = Job {
            metadata: ObjectMeta {
                name: Some(name),
                namespace: self.cron_job.metadata.namespace.clone(),
                labels: template.labels,
                annotations: Some(annotations),
                owner_references: Some(vec![controller_reference(self.cron_job)]),
                ..ObjectMeta::default()
            },
            spec: self.spec.job_template.spec.clone(),
            status: None,
        };
        let announce = Announce {
            regarding: reference_to(self.cron_job),
            success: ("SuccessfulCreate", "Created job ".to_owned()),
            failure: ("FailedCreate", "Error creating job: ".to_owned()),
        };
        Action::Create { object: Box::new(job), announce: Some(announce) }
    }

    /// Once: the plan is made again with every change.
    fn tell(&mut self, severity: Severity, reason: &str, message: String) {
        if !self.world.findings.was_noted(uid_of(&self.cron_job.metadata), reason) {
            self.actions.push(Action::note(self.cron_job, severity, reason, message));
        }
    }
}
