//! Whether a job has succeeded or failed, and why.
//!
//! A verdict comes in two steps: the first condition (`SuccessCriteriaMet`, `FailureTarget`) says how it will end and stops the
//! pods that still run; the last (`Complete`, `Failed`) comes when all have ended and are counted.

use balsa_controller_runtime::object::{api_time, plus_seconds};
use balsa_controller_runtime::pod::is_terminated;
use jiff::Timestamp;
use k8s_openapi::api::batch::v1::{Job, JobCondition, JobStatus, SuccessPolicyRule};
use k8s_openapi::api::core::v1::Pod;

use super::count::Ended;
use super::failure::{Judgement, judge};
use super::indexes::Indexes;
use super::view::View;

pub const COMPLETE: &str = "Complete";
const FAILED: &str = "Failed";
const SUCCESS_CRITERIA_MET: &str = "SuccessCriteriaMet";
const FAILURE_TARGET: &str = "FailureTarget";

/// Where the API server sets no limit, as in jobs of old.
const BACKOFF_LIMIT: i32 = 6;

pub struct Verdict {
    pub is_success: bool,
    pub reason: String,
    pub message: String,
}

/// The last condition of a job that has ended.
pub fn ended(job: &Job) -> Option<&JobCondition> {
    let conditions = job.status.iter().flat_map(|status| status.conditions.iter().flatten());
    let mut conditions = conditions.filter(|condition| condition.status == "True");
    conditions.find(|condition| [COMPLETE, FAILED].contains(&condition.type_.as_str()))
}

/// What was decided stands; then failures come before successes.
pub fn of(view: &View<'_>, status: &JobStatus, ended: &Ended) -> Option<Verdict> {
    former(status, SUCCESS_CRITERIA_MET)
        .or_else(|| former(status, FAILURE_TARGET))
        .or_else(|| failed_by_policy(view))
        .or_else(|| over_limit(view, status, ended))
        .or_else(|| failed_indexes(view, ended))
        .or_else(|| succeeded_by_policy(view, ended))
        .or_else(|| completed(view, ended))
}

/// When a job that is not over yet runs out of time.
pub fn deadline(view: &View<'_>, status: &JobStatus) -> Option<Timestamp> {
    let start = status.start_time.as_ref().filter(|_| !view.is_suspended())?;
    Some(plus_seconds(start.0, view.spec.active_deadline_seconds?))
}

impl Verdict {
    fn success(reason: &str, message: impl Into<String>) -> Self {
        Self { is_success: true, reason: reason.to_owned(), message: message.into() }
    }

    fn failure(reason: &str, message: impl Into<String>) -> Self {
        Self { is_success: false, reason: reason.to_owned(), message: message.into() }
    }

    /// The first condition, and when nothing is left to wait for also the last.
    pub fn write(&self, status: &mut JobStatus, is_last: bool, now: Timestamp) {
        let (first, last) =
            if self.is_success { (SUCCESS_CRITERIA_MET, COMPLETE) } else { (FAILURE_TARGET, FAILED) };
        set_condition(status, first, true, &self.reason, &self.message, now);
        if is_last {
            set_condition(status, last, true, &self.reason, &self.message, now);
            // The API server requires a start, and no end before it: the job may be suspended, or another leader's clock ahead.
            let start = status.start_time.get_or_insert_with(|| api_time(now)).0;
            status.completion_time = self.is_success.then(|| api_time(now.max(start)));
        }
    }
}

/// False if it was so already. A condition is not begun by being false.
pub fn set_condition(
    status: &mut JobStatus,
    type_: &str,
    holds: bool,
    reason: &str,
    message: &str,
    now: Timestamp,
) -> bool {
    let new = JobCondition {
        type_: type_.to_owned(),
        status: if holds { "True" } else { "False" }.to_owned(),
        reason: Some(reason.to_owned()),
        message: Some(message.to_owned()),
        last_probe_time: Some(api_time(now)),
        last_transition_time: Some(api_time(now)),
    };
    let present = status.conditions.iter_mut().flatten().find(|condition| condition.type_ == type_);
    let says = |condition: &JobCondition| {
        (condition.status.clone(), condition.reason.clone(), condition.message.clone())
    };
    match present {
        Some(condition) if says(condition) == says(&new) => return false,
        Some(condition) => *condition = new,
        None if !holds => return false,
        None => status.conditions.get_or_insert_default().push(new),
    }
    true
}

fn former(status: &JobStatus, type_: &str) -> Option<Verdict> {
    let mut conditions = status.conditions.iter().flatten();
    let found = conditions.find(|condition| condition.type_ == type_ && condition.status == "True")?;
    Some(Verdict {
        is_success: type_ == SUCCESS_CRITERIA_MET,
        reason: found.reason.clone().unwrap_or_default(),
        message: found.message.clone().unwrap_or_default(),
    })
}

fn failed_by_policy(view: &View<'_>) -> Option<Verdict> {
    let policy = view.spec.pod_failure_policy.as_ref()?;
    let failed = view.pods.iter().filter(|pod| view.has_failed(pod));
    let message = failed.filter_map(|pod| match judge(Some(policy), pod) {
        Judgement::FailsJob(message) => Some(message),
        Judgement::Counts | Judgement::Ignored | Judgement::FailsIndex => None,
    });
    message.into_iter().next().map(|message| Verdict::failure("PodFailurePolicy", message))
}

fn over_limit(view: &View<'_>, status: &JobStatus, ended: &Ended) -> Option<Verdict> {
    let limit = view.spec.backoff_limit.unwrap_or(BACKOFF_LIMIT);
    if ended.failed > limit || restarts(view).is_some_and(|restarts| restarts >= limit.max(1)) {
        let message = "Job has reached the specified backoff limit";
        return Some(Verdict::failure("BackoffLimitExceeded", message));
    }
    let message = "Job was active longer than specified deadline";
    let is_late = deadline(view, status).is_some_and(|deadline| deadline <= view.now);
    is_late.then(|| Verdict::failure("DeadlineExceeded", message))
}

/// Containers that are started again in their pods count as its failures.
fn restarts(view: &View<'_>) -> Option<i32> {
    let template = view.spec.template.spec.as_ref()?;
    if template.restart_policy.as_deref() != Some("OnFailure") {
        return None;
    }
    let of_pod = |pod: &Pod| {
        let status = pod.status.iter();
        let containers = status.flat_map(|status| {
            status.container_statuses.iter().chain(&status.init_container_statuses).flatten()
        });
        containers.map(|container| container.restart_count).sum::<i32>()
    };
    Some(view.pods.iter().filter(|pod| !is_terminated(pod)).map(|pod| of_pod(pod)).sum())
}

fn failed_indexes(view: &View<'_>, ended: &Ended) -> Option<Verdict> {
    let failed = ended.failed_indexes.as_ref()?;
    if view.spec.max_failed_indexes.is_some_and(|most| failed.len() > most) {
        let message = "Job has exceeded the specified maximal number of failed indexes";
        return Some(Verdict::failure("MaxFailedIndexesExceeded", message));
    }
    let are_all_over = failed.len() + ended.completed.len() >= view.spec.completions.unwrap_or(0);
    (!failed.is_empty() && are_all_over).then(|| Verdict::failure("FailedIndexes", "Job has failed indexes"))
}

fn succeeded_by_policy(view: &View<'_>, ended: &Ended) -> Option<Verdict> {
    if ended.completed.is_empty() {
        return None;
    }
    let is_met = |rule: &SuccessPolicyRule| {
        let Some(indexes) = &rule.succeeded_indexes else {
            return rule.succeeded_count.is_some_and(|count| ended.completed.len() >= count);
        };
        let wanted = Indexes::parse(indexes, view.spec.completions.unwrap_or(0));
        let have = wanted.shared(&ended.completed);
        !wanted.is_empty()
            && (have == wanted.len() || rule.succeeded_count.is_some_and(|count| have >= count))
    };
    let number = view.spec.success_policy.as_ref()?.rules.iter().position(is_met)?;
    Some(Verdict::success("SuccessPolicy", format!("Matched rules at index {number}")))
}

fn completed(view: &View<'_>, ended: &Ended) -> Option<Verdict> {
    let is_enough = view.spec.completions.map_or(ended.succeeded > 0, |wanted| ended.succeeded >= wanted);
    let is_done = is_enough && view.active().next().is_none();
    is_done.then(|| Verdict::success("CompletionsReached", "Reached expected number of succeeded pods"))
}
