//! Validation of a Job's status, which any controller named in `managedBy` may write (KEP-4368).
//!
//! CronJobs and queues rely on these rules: a finished Job stays finished, has no pods left, and its counters never fall.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde_json::Value;

use super::conditions::is_true;
use super::cursor::{Cursor, judge_change};
use super::job_policy::parse_indexes;
use crate::check::{Errors, IMMUTABLE};
use crate::walk::{int, items};

const COMPLETE: &str = "Complete";
const FAILED: &str = "Failed";
const FAILURE_TARGET: &str = "FailureTarget";
const CRITERIA_MET: &str = "SuccessCriteriaMet";

pub(super) fn validate(new: &Value, old: &Value) -> Errors {
    judge_change(new, old, |job, old| {
        counts(job, old);
        uncounted(job.at("status.uncountedTerminatedPods"));
        conditions(job, old);
        times(job, old);
        indexes(job.at("status"), job.at("spec"));
        if is_true(job.value, COMPLETE) || is_true(job.value, FAILED) {
            finished(job.at("status"), job.at("spec"));
        }
    })
}

fn counts(job: Cursor, old: &Value) {
    let (status, spec) = (job.at("status"), &job.value["spec"]);
    status.none_negative(&["active", "succeeded", "failed", "ready", "terminating"]);
    if let Some(ready) = status.get("ready").filter(|ready| ready.int() > status.at("active").int()) {
        ready.invalid("cannot set more ready pods than active");
    }
    // An elastic Job forgets the indexes that it no longer has.
    let is_elastic = spec["completionMode"] == "Indexed" && spec["completions"] == spec["parallelism"];
    for name in ["failed", "succeeded"].into_iter().filter(|name| *name == "failed" || !is_elastic) {
        let counter = status.at(name);
        if counter.int() < old["status"][name].as_i64().unwrap_or(0) {
            counter.invalid_as(counter.int(), format!("cannot decrease the {name} counter"));
        }
    }
}

fn uncounted(pods: Cursor) {
    let (lists, mut seen) = ([pods.at("succeeded"), pods.at("failed")], BTreeSet::new());
    for uid in lists.iter().flat_map(Cursor::items) {
        if uid.is_empty() {
            uid.invalid("must not be empty");
        } else if !seen.insert(uid.text()) {
            uid.duplicate(uid.text());
        }
    }
}

fn conditions(job: Cursor, old: &Value) {
    let (list, has) = (job.at("status.conditions"), |kind| is_true(job.value, kind));
    for (one, other) in [
        (COMPLETE, FAILED),
        (COMPLETE, FAILURE_TARGET),
        (CRITERIA_MET, FAILED),
        (CRITERIA_MET, FAILURE_TARGET),
    ] {
        if has(one) && has(other) {
            list.invalid_whole(&format!("cannot set {one}=True and {other}=true conditions"));
        }
    }
    for (last, first) in [(FAILED, FAILURE_TARGET), (COMPLETE, CRITERIA_MET)] {
        if has(last) && !has(first) {
            list.invalid_whole(&format!(
                "cannot set {last}=True condition without the {first}=true condition"
            ));
        }
    }
    if job.has("spec.successPolicy") && has(COMPLETE) && !has(CRITERIA_MET) {
        list.invalid_whole(
            "cannot set Complete=True for Job with SuccessPolicy unless SuccessCriteriaMet=True",
        );
    }
    for kind in [FAILED, COMPLETE, FAILURE_TARGET, CRITERIA_MET] {
        if is_true(old, kind) && !has(kind) {
            let terminal = if kind == CRITERIA_MET { "" } else { "terminal " };
            list.invalid_whole(&format!("cannot disable the {terminal}{kind}=True condition"));
        }
    }
    if is_true(old, COMPLETE) && !is_true(old, CRITERIA_MET) && has(CRITERIA_MET) {
        list.invalid_whole("cannot set SuccessCriteriaMet=True for Job already has Complete=true conditions");
    }
}

fn times(job: Cursor, old: &Value) {
    let (start, end) = (job.at("status.startTime"), job.at("status.completionTime"));
    match (end.is_set(), is_true(job.value, COMPLETE)) {
        (true, false) => end.invalid("cannot set completionTime when there is no Complete=True condition"),
        (false, true) => end.missing("completionTime is required for Complete jobs"),
        (true, true) | (false, false) => {}
    }
    let (started, ended) = (time(start.value), time(end.value));
    if ended.is_some() && ended < started {
        end.invalid("must be equal to or after `startTime`");
    }
    if ended.zip(time(&old["status"]["completionTime"])).is_some_and(|(now, before)| now != before) {
        end.invalid(IMMUTABLE);
    }
    let is_resumed = |condition: &Value| condition["type"] == "Suspended" && condition["status"] == "False";
    let resumes = is_true(old, "Suspended") && items(job.value, "/status/conditions").iter().any(is_resumed);
    let is_moved = time(&old["status"]["startTime"]).is_some_and(|before| Some(before) != started);
    if is_moved && !resumes && !job.at("spec.suspend").is_true() {
        start.invalid("field is immutable for unsuspended job once set");
    }
}

fn time(value: &Value) -> Option<Timestamp> {
    value.as_str()?.parse().ok()
}

fn indexes(status: Cursor, spec: Cursor) {
    let (completed, failed) = (status.at("completedIndexes"), status.at("failedIndexes"));
    if !completed.is_empty() && spec.text_of("completionMode") != "Indexed" {
        completed.invalid("cannot set non-empty completedIndexes when non-indexed completion mode");
    }
    if failed.is_set() && !spec.has("backoffLimitPerIndex") {
        failed.invalid("cannot set non-null failedIndexes when backoffLimitPerIndex is null");
    }
    let Some(completions) = int(spec.value, "/completions") else { return };
    let read = |name: &str| {
        let list = status.at(name);
        let intervals = parse_indexes(list.text(), completions);
        intervals.inspect_err(|why| list.invalid(format!("error parsing {name}: {why}"))).unwrap_or_default()
    };
    let mut intervals = [read("completedIndexes"), read("failedIndexes")].concat();
    intervals.sort_unstable();
    if let Some(pair) = intervals.windows(2).find(|pair| pair[1].0 <= pair[0].1) {
        failed.invalid(format!("failedIndexes and completedIndexes overlap at index: {}", pair[1].0));
    }
}

fn finished(status: Cursor, spec: Cursor) {
    for name in ["active", "terminating"].into_iter().filter(|name| status.at(name).int() > 0) {
        status.at(name).invalid(format!("{name}>0 is invalid for finished job"));
    }
    let had_no_work = spec.at("suspend").is_true() && spec.value["completions"] == 0;
    if !status.has("startTime") && !had_no_work {
        status.at("startTime").missing("startTime is required for finished job");
    }
    let uncounted = status.at("uncountedTerminatedPods");
    if uncounted.entries().any(|(_, uids)| !uids.is_empty()) {
        uncounted.invalid("must be empty for finished job");
    }
}
