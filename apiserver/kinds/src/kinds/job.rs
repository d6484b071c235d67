//! Jobs and CronJobs.

use balsa_machinery::cron::Schedule;
use balsa_machinery::names;
use balsa_schema::error::FieldError;
use serde_json::{Value, json};

use super::bounds::CRON_JOB_NAME_BYTES;
use super::cursor::{Cursor, judge};
use super::default_rules::Constant::*;
use super::default_rules::{Rule, fill, fill_zeros};
use super::pod::{defaults, validate as pod};
use super::{Hooks, conditions, job_policy, job_status, selector};
use crate::check::{self, Check, Errors, immutable};
use crate::walk::{child, each_mut, flag, int, remove, set, set_absent, text};

const UID_LABEL: &str = "batch.kubernetes.io/controller-uid";

pub(super) const JOB: Hooks = Hooks {
    default: default_job,
    validate: |job| judge(job, validate_job),
    validate_update: update_job,
    prepare_status: |new, _| labels_from_template(new),
    validate_status: job_status::validate,
    fields: |job| vec![("status.successful", int(job, "/status/succeeded").unwrap_or(0).to_string())],
    ..Hooks::NONE
};

pub(super) const CRON_JOB: Hooks =
    Hooks { default: default_cron_job, validate: validate_cron_job, ..Hooks::NONE };

fn default_job(job: &mut Value) {
    default_spec(child(job, "spec"));
    labels_from_template(job);
}

/// Jobs and ReplicationControllers without labels have those of their template.
pub(super) fn labels_from_template(owner: &mut Value) {
    if let Some(labels) = owner
        .pointer("/spec/template/metadata/labels")
        .filter(|_| owner["metadata"]["labels"].is_null())
        .cloned()
    {
        set(child(owner, "metadata"), "labels", labels);
    }
}

/// Fills in what the template in a CronJob gets too. Its counts are left to the Job that is made of it.
fn default_template_spec(spec: &mut Value) {
    defaults::template(child(spec, "template"));
    fill_zeros(spec, &[Rule("podFailurePolicy.rules[].onPodConditions[]", "status", Text("True"))]);
}

fn default_spec(spec: &mut Value) {
    default_template_spec(spec);
    if spec.get("completions").is_none() && spec.get("parallelism").is_none() {
        set(spec, "completions", 1);
    }
    set_absent(spec, "parallelism", 1);
    let per_index = spec.get("backoffLimitPerIndex").is_some();
    set_absent(spec, "backoffLimit", if per_index { i64::from(i32::MAX) } else { 6 });
    set_absent(spec, "completionMode", "NonIndexed");
    set_absent(spec, "suspend", false);
    set_absent(spec, "manualSelector", false);
    let replacement = if spec.get("podFailurePolicy").is_some() { "Failed" } else { "TerminatingOrFailed" };
    set_absent(spec, "podReplacementPolicy", replacement);
}

/// Pods of two jobs never mix: the selector is the job's uid unless the client insists on its own.
pub(super) fn generate_selector(job: &mut Value) {
    if flag(job, "/spec/manualSelector") {
        return;
    }
    let generated = generated_labels(job);
    let spec = child(job, "spec");
    set_absent(child(child(spec, "selector"), "matchLabels"), UID_LABEL, generated[UID_LABEL].clone());
    let labels = child(child(child(spec, "template"), "metadata"), "labels");
    for (key, value) in generated.as_object().into_iter().flatten() {
        set_absent(labels, key, value.clone());
    }
}

fn generated_labels(job: &Value) -> Value {
    let (uid, name) = (text(job, "/metadata/uid"), text(job, "/metadata/name"));
    json!({UID_LABEL: uid, "batch.kubernetes.io/job-name": name, "controller-uid": uid, "job-name": name})
}

fn validate_job(job: Cursor) {
    let (spec, labels) = (job.at("spec"), job.at("spec.selector"));
    if labels.is_set() && !spec.at("manualSelector").is_true() {
        is_generated(job);
    }
    job_spec(spec);
    if !labels.is_set() {
        labels.missing("");
    }
    labels.check(selector::validate);
    pod::selected(spec.at("template"), labels.value);
    let (name, completions) = (job.at("metadata.name"), spec.at("completions").int());
    if spec.text_of("completionMode") == "Indexed" && completions > 0 {
        let last_host = format!("{}-{}", name.text(), completions - 1);
        if !names::dns_label(&last_host).is_empty() {
            name.invalid(format!("will not able to create pod with invalid DNS label: {last_host}"));
        }
    }
}

/// Without `manualSelector`, a Job cannot select or label pods as those of another Job.
fn is_generated(job: Cursor) {
    let (generated, labels) = (generated_labels(job.value), job.at("spec.template.metadata.labels"));
    for (key, wanted) in generated.as_object().into_iter().flatten() {
        let (label, detail) = (labels.key(key), format!("must be '{}'", wanted.as_str().unwrap_or_default()));
        if !label.is_set() {
            label.missing(&detail);
        } else if label.value != wanted {
            label.invalid_as(labels.value.clone(), detail);
        }
    }
    let chosen = job.at("spec.selector");
    if selector::is_valid(chosen.value) && !selector::selects(chosen.value, Some(&generated)) {
        chosen.invalid("`selector` not auto-generated");
    }
}

/// Checks what a Job shares with the template in a CronJob.
fn job_spec(spec: Cursor) {
    job_policy::validate(spec);
    pod::template(spec.at("template"));
    let restart = spec.at("template.spec.restartPolicy");
    match restart.text() {
        "" | "Always" => restart.missing("valid values: \"OnFailure\", \"Never\""),
        _ => restart.one_of(&["OnFailure", "Never"]),
    }
}

fn update_job(new: &Value, old: &Value) -> Errors {
    let mut errors = Vec::new();
    for field in [
        "selector",
        "completionMode",
        "podFailurePolicy",
        "backoffLimitPerIndex",
        "managedBy",
        "successPolicy",
    ] {
        immutable(new, old, &format!("/spec/{field}"), &mut errors);
    }
    if text(new, "/spec/completionMode") != "Indexed" {
        immutable(new, old, "/spec/completions", &mut errors);
    } else if let Some(count) = int(new, "/spec/completions")
        && old["spec"]["completions"] != count
        && new["spec"]["parallelism"] != count
    {
        errors.push(FieldError::invalid(
            "spec.completions",
            count,
            "can only be modified in tandem with spec.parallelism",
        ));
    }
    template_update(new, old, &mut errors);
    errors
}

/// A job that is suspended and runs no pods may get other nodes, resources, labels and annotations.
fn template_update(new: &Value, old: &Value, errors: &mut Errors) {
    let rests = old["status"]["startTime"].is_null() || conditions::is_true(old, "Suspended");
    if !(flag(old, "/spec/suspend") && rests && int(old, "/status/active").unwrap_or(0) == 0) {
        return immutable(new, old, "/spec/template", errors);
    }
    let [now, before] = [new, old].map(|job| &job["spec"]["template"]["spec"]);
    if fixed_part(now) != fixed_part(before) {
        errors.push(FieldError::invalid("spec.template.spec", now.clone(), check::IMMUTABLE));
    }
}

fn fixed_part(pod_spec: &Value) -> Value {
    let mut spec = pod_spec.clone();
    for field in ["nodeSelector", "tolerations", "schedulingGates"] {
        remove(&mut spec, field);
    }
    remove(child(&mut spec, "affinity"), "nodeAffinity");
    for list in ["containers[]", "initContainers[]"] {
        each_mut(&mut spec, list, &mut |container| drop(remove(container, "resources")));
    }
    spec
}

fn default_cron_job(cron_job: &mut Value) {
    default_template_spec(child(child(child(cron_job, "spec"), "jobTemplate"), "spec"));
    fill(
        cron_job,
        &[
            Rule("spec", "concurrencyPolicy", Text("Allow")),
            Rule("spec", "suspend", Flag(false)),
            Rule("spec", "successfulJobsHistoryLimit", Number(3)),
            Rule("spec", "failedJobsHistoryLimit", Number(1)),
        ],
    );
}

const CRON_JOB_CHECKS: &[Check] = &[
    Check::OneOf("spec", "concurrencyPolicy", &["Allow", "Forbid", "Replace"]),
    Check::NotNegative("spec", "startingDeadlineSeconds"),
    Check::NotNegative("spec", "successfulJobsHistoryLimit"),
    Check::NotNegative("spec", "failedJobsHistoryLimit"),
];

fn validate_cron_job(cron_job: &Value) -> Errors {
    let mut errors = Vec::new();
    check::run(cron_job, CRON_JOB_CHECKS, &mut errors);
    let name = text(cron_job, "/metadata/name");
    if name.len() > CRON_JOB_NAME_BYTES {
        errors.push(FieldError::invalid(
            "metadata.name",
            name,
            format!("must be no more than {CRON_JOB_NAME_BYTES} characters"),
        ));
    }
    let line = text(cron_job, "/spec/schedule");
    if line.is_empty() {
        errors.push(FieldError::required("spec.schedule", ""));
    } else if let Err(why) = line.parse::<Schedule>() {
        errors.push(FieldError::invalid("spec.schedule", line, why));
    } else if line.contains("TZ") {
        let detail = "cannot use TZ or CRON_TZ in schedule, use timeZone field instead";
        errors.push(FieldError::invalid("spec.schedule", line, detail));
    }
    if let Some(zone) = cron_job.pointer("/spec/timeZone").and_then(Value::as_str) {
        time_zone(zone, &mut errors);
    }
    errors.extend(judge(cron_job, |cron_job| job_template(cron_job.at("spec.jobTemplate.spec"))));
    errors
}

fn job_template(spec: Cursor) {
    job_spec(spec);
    spec.at("selector").if_set(|selector| selector.invalid("`selector` will be auto-generated"));
    let manual = spec.at("manualSelector");
    if manual.is_true() {
        manual.report(FieldError::not_supported(manual.path(), true, &["nil", "false"]));
    }
}

fn time_zone(zone: &str, errors: &mut Errors) {
    if zone.is_empty() {
        errors.push(FieldError::invalid("spec.timeZone", zone, "timeZone must be nil or non-empty string"));
    } else if zone.eq_ignore_ascii_case("local") {
        let detail = "timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones";
        errors.push(FieldError::invalid("spec.timeZone", zone, detail));
    } else if !jiff::tz::TimeZone::get(zone).is_ok_and(|found| found.iana_name() == Some(zone)) {
        errors.push(FieldError::invalid("spec.timeZone", zone, format!("unknown time zone {zone}")));
    }
}
