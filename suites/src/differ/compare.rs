//! Finds the differences between two servers' answers to a script, and names the cause of each.
//!
//! A cause leaves out what varies between occurrences: indices, map keys and values. It leaves out the resource too
//! if the field belongs to the metadata or to a pod's spec, which many kinds share.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use balsa_machinery::json::{entries, text};
use regex::Regex;
use serde_json::Value;

use super::accepted::Accepted;
use super::limits;
use super::script::{Answer, Script, Verb};

pub(super) struct Comparison {
    /// The differences that are not accepted, at most one for each cause.
    pub differences: Vec<Difference>,
    /// The rows of `docs/divergence.md` that explain the others.
    pub accepted: BTreeSet<String>,
    /// The steps that were compared. Comparing stops when only one server has accepted a write.
    pub steps: usize,
}

#[derive(Clone)]
pub(super) struct Difference {
    pub step: usize,
    pub cause: String,
    pub upstream: String,
    pub balsa: String,
    /// Both servers have refused the request, and report at least one error alike.
    pub has_common_error: bool,
}

/// A difference within one pair of answers.
struct Finding {
    /// Empty if it is about the whole answer.
    field: String,
    problem: String,
    upstream: String,
    balsa: String,
}

pub(super) fn compare(
    script: &Script,
    upstream: &[Answer],
    balsa: &[Answer],
    accepted: &Accepted,
) -> Comparison {
    let mut comparison = Comparison { differences: Vec::new(), accepted: BTreeSet::new(), steps: 0 };
    let mut has_object_differed = false;
    let mut has_revision_differed = false;
    for (at, step) in script.steps.iter().enumerate() {
        let (upstream, balsa) = (&upstream[at], &balsa[at]);
        comparison.steps += 1;
        let mut findings = match (upstream.is_success(), balsa.is_success()) {
            // Objects that differ in JSON differ in every view for the same cause.
            (true, true) if step.is_view() && has_object_differed => Vec::new(),
            (true, true) => successes(upstream, balsa),
            _ => failures(upstream, balsa),
        };
        // A write that only one server has stored is an event on only one.
        has_revision_differed |= findings.iter().any(|finding| finding.field == "metadata.resourceVersion");
        findings.retain(|_| !(has_revision_differed && step.verb == Verb::Watch));
        // Other events leave another last object for the same cause.
        if let Some(at) = findings.iter().position(|finding| finding.field == "events") {
            findings = vec![findings.swap_remove(at)];
        }
        let is_same_outcome = findings.is_empty() || upstream.is_success() && upstream.code == balsa.code;
        let has_body_finding = !findings.is_empty();
        if is_same_outcome {
            findings.extend(headers(upstream, balsa));
        }
        let (mut found, mut stops) = (Vec::new(), upstream.is_success() != balsa.is_success());
        let mut explains_managers = false;
        for finding in findings {
            let cause = match step.verb {
                Verb::Evaluate => format!("expression: {} {}", quote(text(&step.body, "")), finding.problem),
                _ => cause(script.resource(), &finding, step.is_protobuf()),
            };
            let difference = Difference {
                step: at,
                cause,
                upstream: one_line(&finding.upstream),
                balsa: one_line(&finding.balsa),
                has_common_error: !errors(upstream).is_disjoint(&errors(balsa)),
            };
            match accepted.entry(script, &difference) {
                Some(entry) => {
                    comparison.accepted.insert(entry.divergence.clone());
                    if entry.stops {
                        stops = true;
                        explains_managers = true;
                    }
                }
                None => found.push(difference),
            }
        }
        has_object_differed |= upstream.is_success() && has_body_finding && !found.is_empty();
        comparison.add(found, explains_managers);
        if stops && !step.is_dry_run() {
            break;
        }
    }
    comparison
}

impl Comparison {
    /// Adds the differences of one step.
    fn add(&mut self, mut found: Vec<Difference>, explains_managers: bool) {
        // Fields that differ have different managers for the same cause.
        let is_about_managers =
            |difference: &Difference| difference.cause.contains(" metadata.managedFields");
        if explains_managers || !found.iter().all(is_about_managers) {
            found.retain(|difference| !is_about_managers(difference));
        }
        for difference in found {
            if self.differences.iter().all(|known| known.cause != difference.cause) {
                self.differences.push(difference);
            }
        }
    }
}

/// Shortens a text to one line of a report.
pub(super) fn quote(text: &str) -> String {
    one_line(text).chars().take(limits::QUOTED_CHARACTERS).collect()
}

fn one_line(text: &str) -> String {
    text.replace(char::is_control, " ")
}

fn successes(upstream: &Answer, balsa: &Answer) -> Vec<Finding> {
    let mut findings = Vec::new();
    if upstream.body["kind"] == balsa.body["kind"] {
        values("", Some(&upstream.body), Some(&balsa.body), &mut findings);
    } else {
        let (upstream, balsa) = (upstream.body["kind"].to_string(), balsa.body["kind"].to_string());
        findings.push(Finding {
            field: String::new(),
            problem: "another kind is returned".into(),
            upstream,
            balsa,
        });
    }
    let metadata = &upstream.body["metadata"];
    if metadata["deletionTimestamp"].is_string() && metadata["finalizers"].is_null() {
        for finding in findings.iter_mut().filter(|finding| finding.field == "metadata.resourceVersion") {
            finding.problem.push_str(" in a deleted object");
        }
    }
    if upstream.code != balsa.code {
        findings.push(verdict(upstream, balsa));
    }
    findings
}

/// The text of a warning is quoted but not compared.
fn headers(upstream: &Answer, balsa: &Answer) -> Vec<Finding> {
    let (Some(Value::Object(theirs)), Some(Value::Object(ours))) = (&upstream.headers, &balsa.headers) else {
        return Vec::new();
    };
    let mut findings = Vec::new();
    for name in theirs.keys().chain(ours.keys()).collect::<BTreeSet<_>>() {
        if !(name.starts_with("warning ") && theirs.contains_key(name) && ours.contains_key(name)) {
            values(&format!("header {name}"), theirs.get(name), ours.get(name), &mut findings);
        }
    }
    if !upstream.is_success() {
        findings.iter_mut().for_each(|finding| finding.problem.push_str(" in a refusal"));
    }
    findings
}

fn values(field: &str, upstream: Option<&Value>, balsa: Option<&Value>, findings: &mut Vec<Finding>) {
    let problem = match (upstream, balsa) {
        _ if upstream == balsa => return,
        (Some(Value::Object(theirs)), Some(Value::Object(ours))) => {
            for key in theirs.keys().chain(ours.keys()).collect::<BTreeSet<_>>() {
                values(&member(field, key), theirs.get(key), ours.get(key), findings);
            }
            return;
        }
        (Some(Value::Array(theirs)), Some(Value::Array(ours))) if theirs.len() == ours.len() => {
            for (theirs, ours) in theirs.iter().zip(ours) {
                values(&format!("{field}[]"), Some(theirs), Some(ours), findings);
            }
            return;
        }
        (Some(_), None) => "is missing",
        (None, _) => "is extra",
        (Some(_), Some(_)) => "has another value",
    };
    let show = |value: Option<&Value>| value.map_or("absent".to_owned(), Value::to_string);
    let (field, problem) = (field.to_owned(), problem.to_owned());
    findings.push(Finding { field, problem, upstream: show(upstream), balsa: show(balsa) });
}

fn member(parent: &str, key: &str) -> String {
    let name = key.strip_prefix("f:").unwrap_or(key);
    let is_map = parent.ends_with("labels") || parent.ends_with("annotations");
    let is_field =
        !is_map && (1..40).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_alphanumeric());
    match (parent, is_field) {
        ("", true) => name.to_owned(),
        (_, true) => format!("{parent}.{name}"),
        (_, false) => format!("{parent}[]"),
    }
}

fn errors(answer: &Answer) -> BTreeSet<String> {
    entries(&answer.body, "/causes").map(|(error, _)| error.clone()).collect()
}

/// At least one answer is a failure. Messages are quoted but not compared.
fn failures(upstream: &Answer, balsa: &Answer) -> Vec<Finding> {
    let (theirs, ours) = (errors(upstream), errors(balsa));
    let (missing, extra) = if upstream.code == balsa.code && upstream.body["reason"] == balsa.body["reason"] {
        ("is not reported", "is reported in excess")
    } else if upstream.code == 422 && balsa.is_success() && !theirs.is_empty() {
        ("is accepted", "")
    } else if balsa.code == 422 && upstream.is_success() && !ours.is_empty() {
        ("", "is refused")
    } else {
        return vec![verdict(upstream, balsa)];
    };
    let missing = theirs.difference(&ours).map(|error| (error, missing));
    let extra = ours.difference(&theirs).map(|error| (error, extra));
    let findings = missing.chain(extra).map(|(error, problem)| {
        let (field, reason) = error.rsplit_once(' ').unwrap_or_default();
        let show = |answer: &Answer| match answer.body["causes"][error].as_str() {
            Some(message) => format!("{} {field}: {message}", answer.code),
            None => summary(answer),
        };
        let problem = format!("{} {problem}", reason.trim_start_matches("FieldValue"));
        Finding { field: field.to_owned(), problem, upstream: show(upstream), balsa: show(balsa) }
    });
    findings.collect()
}

/// The pattern of the failure's message tells causes apart that have the same codes.
fn verdict(upstream: &Answer, balsa: &Answer) -> Finding {
    static VARYING: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"^\S+ "[^"]*" |"(\\.|[^"])*"|\S*[A-Z0-9.]\S*"#).expect("a valid pattern")
    });
    let failure = if upstream.is_success() { balsa } else { upstream };
    let message = if failure.is_success() { "" } else { text(&failure.body, "/message") };
    let pattern = VARYING.replace_all(message, "");
    let words: Vec<_> =
        pattern.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty()).take(6).collect();
    let problem = format!("{} instead of {} ({})", balsa.code, upstream.code, words.join(" "));
    Finding { field: String::new(), problem, upstream: summary(upstream), balsa: summary(balsa) }
}

fn summary(answer: &Answer) -> String {
    if answer.is_success() {
        return answer.code.to_string();
    }
    format!("{} {}: {}", answer.code, text(&answer.body, "/reason"), text(&answer.body, "/message"))
}

fn cause(resource: &str, finding: &Finding, is_protobuf: bool) -> String {
    static INDEX: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"(?s)\[.*?\]+").expect("a valid pattern"));
    let (field, problem) = (quote(&INDEX.replace_all(&finding.field, "[]")), &finding.problem);
    let in_template = field.split_once("template.spec.").filter(|_| resource != "resourceclaimtemplates");
    let in_pod =
        in_template.map(|(_, rest)| rest).or(field.strip_prefix("spec.").filter(|_| resource == "pods"));
    // Each kind has its own reasons to store an unchanged object again.
    let is_own_revision = field == "metadata.resourceVersion" && problem == "has another value";
    match in_pod {
        _ if field.is_empty() => format!("any: {problem}"),
        _ if field.starts_with("header ") && !field.starts_with("header warning") => {
            format!("any: {field} {problem}")
        }
        Some(rest) if field.starts_with("header warning") => {
            format!("pod spec: header warning {rest} {problem}")
        }
        _ if matches!(&*field, "patch" | "dryRun" | "propagationPolicy") => format!("any: {field} {problem}"),
        _ if is_protobuf && field.starts_with(|first: char| first.is_ascii_digit()) => {
            format!("{resource}: protobuf field {field} {problem}")
        }
        Some(rest) if !field.starts_with("metadata") => format!("pod spec: {rest} {problem}"),
        _ if field.starts_with("metadata") && !field.contains("fieldsV1") && !is_own_revision => {
            format!("any: {field} {problem}")
        }
        _ => format!("{resource}: {field} {problem}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares the answers that two texts have recorded for the same requests.
    fn causes(upstream: &str, balsa: &str) -> Vec<String> {
        let parse = |steps: &str| Script::parse(&format!("object /apis/batch/v1/jobs a\n{steps}")).unwrap();
        let answers =
            |steps: &str| parse(steps).steps.into_iter().filter_map(|step| step.recorded).collect::<Vec<_>>();
        let comparison = compare(&parse(upstream), &answers(upstream), &answers(balsa), &Accepted::default());
        comparison.differences.into_iter().map(|difference| difference.cause).collect()
    }

    #[test]
    fn a_field_that_stays_different_is_one_cause() {
        let upstream = "get\n> 200 {\"spec\":{\"a\":[{\"b\":1}],\"c\":1}}\n".repeat(2);
        let balsa = "get\n> 200 {\"spec\":{\"a\":[{\"b\":2}],\"d\":1}}\n".repeat(2);
        let expected =
            ["jobs: spec.a[].b has another value", "jobs: spec.c is missing", "jobs: spec.d is extra"];
        assert_eq!(causes(&upstream, &balsa), expected);
    }

    #[test]
    fn comparing_stops_after_a_write_that_one_server_refused() {
        let upstream = "create\n> 422 {\"causes\":{\"spec.template.spec.volumes[1].name FieldValueRequired\":\"\"}}\nget\n> 404 {}";
        assert_eq!(
            causes(upstream, "create\n> 201 {}\nget\n> 200 {}"),
            ["pod spec: volumes[].name Required is accepted"]
        );
    }

    #[test]
    fn headers_count_and_the_texts_of_warnings_do_not() {
        let upstream =
            "get\n> 200 {}\n>> {\"vary\":\"a\",\"warning spec.a\":\"old\",\"warning spec.b\":\"old\"}";
        let balsa = "get\n> 200 {}\n>> {\"vary\":\"b\",\"warning spec.a\":\"deprecated\"}";
        let expected = ["any: header vary has another value", "jobs: header warning spec.b is missing"];
        assert_eq!(causes(upstream, balsa), expected);
    }

    #[test]
    fn codes_count_and_messages_do_not() {
        let upstream = "get\n> 400 {\"message\":\"cannot parse \\\"x\\\"\"}";
        assert!(causes(upstream, "get\n> 400 {\"message\":\"other\"}").is_empty());
        assert_eq!(causes(upstream, "get\n> 500 {}"), ["any: 500 instead of 400 (cannot parse)"]);
    }
}
