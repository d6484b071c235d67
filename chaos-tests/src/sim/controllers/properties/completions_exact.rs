//! A Job counts each pod that succeeded exactly once, also if the pod vanishes (KEP-2307).
//!
//! Counters plus uncounted uids equal the distinct pods that the status has ever named. Each success and each completed index
//! has a pod that did succeed. Such a pod keeps its finalizer until the status has it.

use std::collections::{BTreeMap, BTreeSet};

use balsa_chaos_engine::properties::Check;
use balsa_kinds::meta::is_deleting;
use balsa_machinery::json::{items, text};
use serde_json::Value;

use super::require;
use crate::sim::controllers::history::{History, Objects, Write, has_condition, owners, phase, uid};

#[derive(Default)]
struct Tally<'a> {
    /// The uids of the pods that succeeded, each with its index.
    succeeded: BTreeMap<&'a str, Option<usize>>,
    /// The uids that the status has named as succeeded, and as failed.
    noted: [BTreeSet<&'a str>; 2],
    completed: BTreeSet<usize>,
}

pub fn check(history: &History, check: &mut Check) {
    let mut jobs: BTreeMap<&str, Tally> = BTreeMap::new();
    history.replay(|write, before| match (write.kind(), owners(&write.object)) {
        ("Job", _) => jobs.entry(uid(&write.object)).or_default().see_job(write, check),
        ("Pod", [job]) if job["kind"] == "Job" && phase(&write.object) == "Succeeded" => {
            jobs.entry(text(job, "/uid")).or_default().see_success(write, before, check);
        }
        _ => {}
    });
}

impl<'a> Tally<'a> {
    fn see_job(&mut self, write: &'a Write, check: &mut Check) {
        let status = &write.object["status"];
        let completed = indexes(text(status, "/completedIndexes"));
        require(check, completed.is_superset(&self.completed), || format!("{write} and forgets an index"));
        for (outcome, noted) in ["succeeded", "failed"].into_iter().zip(&mut self.noted) {
            let uncounted = items(&status["uncountedTerminatedPods"][outcome], "");
            noted.extend(uncounted.iter().filter_map(Value::as_str));
            let counted = status[outcome].as_u64().unwrap_or(0) as usize + uncounted.len();
            let pods = noted.len() + if outcome == "succeeded" { completed.len() } else { 0 };
            require(check, counted == pods, || {
                format!("{write} and counts {pods} pods as {counted} {outcome}")
            });
        }
        require(check, self.noted[0].is_disjoint(&self.noted[1]), || {
            format!("{write} with a pod that both failed and succeeded")
        });
        let is_true = self.noted[0].iter().all(|pod| self.succeeded.contains_key(pod))
            && completed.iter().all(|index| self.succeeded.values().any(|done| *done == Some(*index)));
        require(check, is_true, || format!("{write} with a success that no pod had"));
        let is_enough = status["succeeded"].as_u64() >= write.object["spec"]["completions"].as_u64();
        require(check, is_enough || !has_condition(&write.object, "Complete"), || {
            format!("{write} as complete too early")
        });
        self.completed = completed;
    }

    fn see_success(&mut self, write: &'a Write, before: &Objects, check: &mut Check) {
        let pod = &write.object;
        let index = pod["metadata"]["annotations"]["batch.kubernetes.io/job-completion-index"].as_str();
        let index = index.and_then(|index| index.parse().ok());
        self.succeeded.insert(uid(pod), index);
        let is_released =
            before.get(&write.key).is_some_and(is_tracked) && (write.removed || !is_tracked(pod));
        let counts = |job: &Value| !is_deleting(job) && !has_condition(job, "Complete");
        if is_released && before.referred(&owners(pod)[0]).is_some_and(counts) {
            // A pod that is deleted may be counted as failed before it succeeds.
            let is_known = self.noted.iter().any(|noted| noted.contains(uid(pod)))
                || index.is_some_and(|index| self.completed.contains(&index));
            require(check, is_known, || format!("{write} before its Job has counted it"));
        }
    }
}

fn is_tracked(pod: &Value) -> bool {
    items(pod, "/metadata/finalizers").iter().any(|name| name == "batch.kubernetes.io/job-tracking")
}

/// Reads a list such as `0-2,4`.
fn indexes(list: &str) -> BTreeSet<usize> {
    let range = |part: &str| {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        Some(first.parse::<usize>().ok()?..=last.parse().ok()?)
    };
    list.split(',').filter_map(range).flatten().collect()
}
