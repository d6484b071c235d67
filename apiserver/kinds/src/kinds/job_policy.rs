//! Validation of when a Job is done: its counts, its indexes, and its policies for failure and success.

use std::collections::BTreeSet;

use balsa_machinery::names;
use balsa_schema::error::{FieldError, FieldErrorKind};

use super::bounds::LABEL_BYTES;
use super::cursor::Cursor;

const COUNTS: &[&str] = &[
    "parallelism",
    "completions",
    "activeDeadlineSeconds",
    "backoffLimit",
    "ttlSecondsAfterFinished",
    "backoffLimitPerIndex",
    "maxFailedIndexes",
];
/// Stock's bounds, which keep the lists of indexes in the status small.
const INDEXES: i64 = 100_000;
const INDEXES_OF_LARGE_JOBS: i64 = 10_000;
const INDEX_LIST_BYTES: usize = 64 * 1024;
const RULES: usize = 20;
const EXIT_CODES: usize = 255;

/// Takes the spec of a Job, or that in the template of a CronJob.
pub(super) fn validate(spec: Cursor) {
    spec.none_negative(COUNTS);
    if let Some(manager) = spec.get("managedBy") {
        manager.domain_path();
        manager.at_most_bytes(LABEL_BYTES);
    }
    if spec.has("maxFailedIndexes") && !spec.has("backoffLimitPerIndex") {
        spec.at("backoffLimitPerIndex").missing("when maxFailedIndexes is specified");
    }
    spec.at("completionMode").optional_one_of(&["NonIndexed", "Indexed"]);
    if spec.text_of("completionMode") == "Indexed" {
        indexed(spec);
    } else {
        let is_known = !spec.has("completionMode") || spec.text_of("completionMode") == "NonIndexed";
        let counts = ["backoffLimitPerIndex", "maxFailedIndexes"].into_iter().filter(|_| is_known);
        for field in counts.chain(["successPolicy"]) {
            spec.at(field).if_set(|field| field.invalid("requires indexed completion mode"));
        }
    }
    let (replacement, restart) = (spec.at("podReplacementPolicy"), spec.at("template.spec.restartPolicy"));
    if !spec.has("podFailurePolicy") {
        return replacement.optional_one_of(&["Failed", "TerminatingOrFailed"]);
    }
    let (rules, pod) = (spec.at("podFailurePolicy.rules"), spec.at("template.spec"));
    let lists = [pod.at("containers"), pod.at("initContainers")];
    let containers =
        lists.iter().flat_map(Cursor::items).map(|container| container.text_of("name")).collect();
    rules.at_most_items(RULES);
    rules.items().for_each(|rule| failure_rule(rule, spec, &containers));
    replacement.optional_one_of(&["Failed"]);
    if restart.text() == "OnFailure" {
        restart.invalid("only \"Never\" is supported when podFailurePolicy is specified");
    }
}

fn indexed(spec: Cursor) {
    let [completions, parallelism, failed] =
        ["completions", "parallelism", "maxFailedIndexes"].map(|field| spec.at(field));
    if !completions.is_set() {
        completions.missing("when completion mode is Indexed");
    }
    parallelism.at_most(INDEXES, "when completion mode is Indexed");
    if completions.is_set() && failed.is_set() && failed.int() > completions.int() {
        failed.invalid("must be less than or equal to completions");
    }
    failed.at_most(INDEXES, "");
    if completions.int() > INDEXES && spec.has("backoffLimitPerIndex") {
        if !failed.is_set() {
            failed.missing(&format!("must be specified when completions is above {INDEXES}"));
        }
        let reason = format!("when completions are above {INDEXES} and used with backoff limit per index");
        parallelism.at_most(INDEXES_OF_LARGE_JOBS, &reason);
        failed.at_most(INDEXES_OF_LARGE_JOBS, &reason);
    }
    if spec.has("successPolicy") {
        let rules = spec.at("successPolicy.rules");
        rules.required_because("at least one rules must be specified when the successPolicy is specified");
        rules.at_most_items(RULES);
        let completions = if completions.is_set() { completions.int() } else { i32::MAX.into() };
        rules.items().for_each(|rule| success_rule(rule, completions));
    }
}

fn failure_rule(rule: Cursor, spec: Cursor, containers: &BTreeSet<&str>) {
    let (action, conditions) = (rule.at("action"), rule.at("onPodConditions"));
    choice(action, &["Count", "FailIndex", "FailJob", "Ignore"]);
    if action.text() == "FailIndex" && !spec.has("backoffLimitPerIndex") {
        action.invalid("requires the backoffLimitPerIndex to be set");
    }
    rule.at("onExitCodes").if_set(|codes| exit_codes(codes, containers));
    conditions.at_most_items(RULES);
    conditions.items().for_each(|condition| {
        condition.at("type").name(names::qualified);
        if !condition.at("status").is_empty() {
            condition.at("status").one_of(&["False", "True", "Unknown"]);
        }
    });
    let detail = match (rule.has("onExitCodes"), !conditions.is_empty()) {
        (true, true) => "specifying both OnExitCodes and OnPodConditions is not supported",
        (false, false) => "specifying one of OnExitCodes and OnPodConditions is required",
        (true, false) | (false, true) => return,
    };
    rule.report(FieldError {
        kind: FieldErrorKind::InvalidWhole,
        field: rule.path(),
        bad_value: None,
        detail: detail.to_owned(),
    });
}

fn choice(field: Cursor, allowed: &[&str]) {
    if field.required_because(&format!("valid values: [\"{}\"]", allowed.join("\" \""))) {
        field.one_of(allowed);
    }
}

fn exit_codes(codes: Cursor, containers: &BTreeSet<&str>) {
    let [operator, name, values] = ["operator", "containerName", "values"].map(|field| codes.at(field));
    choice(operator, &["In", "NotIn"]);
    if name.is_set() && !containers.contains(name.text()) {
        name.invalid("must be one of the container or initContainer names in the pod template");
    }
    if values.is_empty() {
        values.invalid("at least one value is required");
    }
    values.at_most_items(EXIT_CODES);
    values.set(usize::MAX, "", |code| {
        if code.int() == 0 && operator.text() == "In" {
            code.invalid("must not be 0 for the In operator");
        }
    });
    if !values.items().map(|code| code.int()).is_sorted() {
        values.invalid("must be ordered");
    }
}

fn success_rule(rule: Cursor, completions: i64) {
    let (indexes, count) = (rule.at("succeededIndexes"), rule.at("succeededCount"));
    if !indexes.is_set() && !count.is_set() {
        rule.missing("at least one of succeededCount or succeededIndexes must be specified");
    }
    count.not_negative();
    count.at_most(completions, "(the number of specified completions)");
    if indexes.is_set() {
        indexes.at_most_bytes(INDEX_LIST_BYTES);
        let parsed = parse_indexes(indexes.text(), completions);
        let intervals =
            parsed.inspect_err(|why| indexes.invalid(format!("error parsing succeededIndexes: {why}")));
        let total = intervals.iter().flatten().map(|(first, last)| last - first + 1).sum();
        count.at_most(total, "(the number of indexes in the specified succeededIndexes field)");
    }
}

/// Reads a list such as `1,3-5`, whose numbers must rise. Returns the first and last index of each interval.
pub(super) fn parse_indexes(list: &str, completions: i64) -> Result<Vec<(i64, i64)>, String> {
    let mut previous = -1;
    let mut next = |word: &str| {
        let index: i64 =
            word.parse().map_err(|_| format!("cannot convert string to integer for index: {word:?}"))?;
        if index >= completions {
            return Err(format!("too large index: {word:?}"));
        }
        if index <= previous {
            return Err(format!("non-increasing order, previous: {previous}, current: {index}"));
        }
        previous = index;
        Ok(index)
    };
    let interval = |text: &str| match text.split_once('-') {
        None => next(text).map(|index| (index, index)),
        Some((_, last)) if last.contains('-') => Err(format!(
            "the fragment {text:?} violates the requirement that an index interval can have at most two parts separated by '-'"
        )),
        Some((first, last)) => Ok((next(first)?, next(last)?)),
    };
    list.split(',').filter(|_| !list.is_empty()).map(interval).collect()
}
