//! Controllers of pods: Deployment, ReplicaSet, StatefulSet, DaemonSet, ReplicationController, and their kin.

use std::collections::BTreeSet;

use balsa_machinery::names;
use balsa_schema::error::FieldError;
use serde_json::{Value, json};

use super::cursor::{Cursor, judge, judge_at};
use super::default_rules::Constant::*;
use super::default_rules::{Rule, fill};
use super::pod::{defaults, validate as pod};
use super::storage::claim;
use super::{Hooks, daemon_generation, job, selector, workload_status};
use crate::check::{self, Check, Errors, all_immutable, count_or_percent, immutable, not_negative, percent};
use crate::walk::{child, each_mut, int, items, keep, remove, set, set_absent, text};

pub(super) const DEPLOYMENT: Hooks = Hooks {
    default: default_deployment,
    prepare_status: |new, old| keep(&mut new["metadata"], &old["metadata"], "labels"),
    validate: validate_deployment,
    validate_update: same_selector,
    validate_status: workload_status::validate,

    ..Hooks::NONE
};
pub(super) const REPLICA_SET: Hooks = Hooks {
    default: default_replica_set,
    prepare_create: |set_| set(set_, "status", json!({"replicas": 0})),
    validate: validate_replica_set,
    validate_update: same_selector,
    validate_status: workload_status::validate,

    fields: replicas_field,
    ..Hooks::NONE
};
pub(super) const STATEFUL_SET: Hooks = Hooks {
    default: default_stateful_set,
    prepare_create: |set_| set(set_, "status", json!({"availableReplicas": 0, "replicas": 0})),
    validate: validate_stateful_set,
    validate_update: stateful_set_update,
    validate_status: workload_status::validate,
    name: names::dns_label,
    ..Hooks::NONE
};
pub(super) const DAEMON_SET: Hooks = Hooks {
    default: default_daemon_set,
    prepare_create: |set_| {
        let counts = json!({
            "currentNumberScheduled": 0,
            "desiredNumberScheduled": 0,
            "numberMisscheduled": 0,
            "numberReady": 0,
        });
        set(set_, "status", counts);
        daemon_generation::prepare_create(set_);
    },
    prepare_update: daemon_generation::prepare_update,
    prepare_status: daemon_generation::prepare_status,
    validate: validate_daemon_set,
    validate_update: same_selector,
    validate_status: workload_status::validate,

    ..Hooks::NONE
};
pub(super) const REPLICATION_CONTROLLER: Hooks = Hooks {
    default: default_replication_controller,
    prepare_create: |rc| set(rc, "status", json!({"replicas": 0})),
    prepare_status: |new, _| job::labels_from_template(new),
    validate: validate_replication_controller,
    validate_status: workload_status::validate,

    fields: replicas_field,
    ..Hooks::NONE
};
pub(super) const POD_TEMPLATE: Hooks = Hooks {
    default: |object| defaults::template(child(object, "template")),
    validate: |object| judge(object, |object| pod::template(object.at("template"))),
    ..Hooks::NONE
};
pub(super) const CONTROLLER_REVISION: Hooks = Hooks {
    validate: validate_revision,
    validate_update: |new, old| {
        let mut errors = Vec::new();
        immutable(new, old, "/data", &mut errors);
        errors
    },
    ..Hooks::NONE
};

fn template_defaults(owner: &mut Value) {
    defaults::template(child(child(owner, "spec"), "template"));
}

fn default_deployment(deployment: &mut Value) {
    template_defaults(deployment);
    fill(
        deployment,
        &[
            Rule("spec", "replicas", Number(1)),
            Rule("spec", "strategy", Object),
            Rule("spec.strategy", "type", Text("RollingUpdate")),
            Rule("spec", "revisionHistoryLimit", Number(10)),
            Rule("spec", "progressDeadlineSeconds", Number(600)),
        ],
    );
    if text(deployment, "/spec/strategy/type") == "RollingUpdate" {
        fill(
            deployment,
            &[
                Rule("spec.strategy", "rollingUpdate", Object),
                Rule("spec.strategy.rollingUpdate", "maxUnavailable", Text("25%")),
                Rule("spec.strategy.rollingUpdate", "maxSurge", Text("25%")),
            ],
        );
    }
}

fn default_replica_set(set: &mut Value) {
    template_defaults(set);
    fill(set, &[Rule("spec", "replicas", Number(1))]);
}

fn default_stateful_set(set: &mut Value) {
    template_defaults(set);
    fill(
        set,
        &[
            Rule("spec", "podManagementPolicy", Text("OrderedReady")),
            Rule("spec", "replicas", Number(1)),
            Rule("spec", "revisionHistoryLimit", Number(10)),
            Rule("spec", "serviceName", Text("")),
            Rule("spec", "persistentVolumeClaimRetentionPolicy", Object),
            Rule("spec.persistentVolumeClaimRetentionPolicy", "whenDeleted", Text("Retain")),
            Rule("spec.persistentVolumeClaimRetentionPolicy", "whenScaled", Text("Retain")),
        ],
    );
    each_mut(set, "spec.volumeClaimTemplates[]", &mut default_claim_template);
    default_stateful_strategy(child(child(set, "spec"), "updateStrategy"));
}

fn default_claim_template(template: &mut Value) {
    set(template, "apiVersion", "v1");
    set(template, "kind", "PersistentVolumeClaim");
    claim::default(template);
}

/// A strategy that names its type gets no `rollingUpdate`.
fn default_stateful_strategy(strategy: &mut Value) {
    if strategy["type"].is_null() {
        set(strategy, "type", "RollingUpdate");
        child(strategy, "rollingUpdate");
    }
    if strategy["type"] == "RollingUpdate" {
        fill(
            strategy,
            &[
                Rule("rollingUpdate", "partition", Number(0)),
                Rule("rollingUpdate", "maxUnavailable", Number(1)),
            ],
        );
    }
}

fn default_daemon_set(set: &mut Value) {
    daemon_generation::default(set);
    template_defaults(set);
    fill(
        set,
        &[
            Rule("spec", "updateStrategy", Object),
            Rule("spec.updateStrategy", "type", Text("RollingUpdate")),
            Rule("spec", "revisionHistoryLimit", Number(10)),
        ],
    );
    if text(set, "/spec/updateStrategy/type") == "RollingUpdate" {
        fill(
            set,
            &[
                Rule("spec.updateStrategy", "rollingUpdate", Object),
                Rule("spec.updateStrategy.rollingUpdate", "maxUnavailable", Number(1)),
            ],
        );
    }
    // `OnDelete` may keep a `rollingUpdate`, whose members cannot be unset.
    fill(
        set,
        &["maxUnavailable", "maxSurge"]
            .map(|member| Rule("spec.updateStrategy.rollingUpdate", member, Number(0))),
    );
}

/// The selector and the labels follow the template's labels when they are left out.
fn default_replication_controller(rc: &mut Value) {
    each_mut(child(rc, "spec"), "template", &mut defaults::template);
    job::labels_from_template(rc);
    fill(rc, &[Rule("spec", "replicas", Number(1))]);
    let Some(labels) = rc.pointer("/spec/template/metadata/labels").cloned() else { return };
    each_mut(rc, "spec", &mut |spec| set_absent(spec, "selector", labels.clone()));
}

const COUNTS: &[Check] = &[
    Check::NotNegative("spec", "replicas"),
    Check::NotNegative("spec", "minReadySeconds"),
    Check::NotNegative("spec", "progressDeadlineSeconds"),
];

/// Checks counts, selector and template. `kind` and `word` name the kind in the errors about a deadline and an empty selector.
fn common(owner: &Value, kind: &str, word: &str) -> Errors {
    let mut errors = Vec::new();
    check::run(owner, COUNTS, &mut errors);
    errors.extend(judge_at(&owner["spec"], "spec", |spec| {
        // A StatefulSet with a negative limit keeps all its revisions.
        if kind != "StatefulSet" {
            spec.at("revisionHistoryLimit").not_negative();
        }
        let labels = spec.at("selector");
        labels.check(selector::validate);
        if !labels.is_set() && kind != "DaemonSet" {
            labels.missing("");
        } else if labels.is_set() && selector::is_empty(Some(labels.value)) {
            labels.invalid(format!("empty selector is invalid for {word}"));
        }
        if selector::is_valid(labels.value) || kind == "DaemonSet" {
            pod::selected(spec.at("template"), labels.value);
            endless_template(spec.at("template"), kind);
        } else {
            labels.invalid(if kind == "StatefulSet" { "" } else { "invalid label selector" });
            if kind == "StatefulSet" {
                endless(spec.at("template.spec"), kind);
            }
        }
    }));
    errors
}

fn endless_template(template: Cursor, kind: &str) {
    pod::template(template);
    endless(template.at("spec"), kind);
}

/// The controller keeps these pods running, so they must not end by themselves.
fn endless(spec: Cursor, kind: &str) {
    spec.at("restartPolicy").one_of(&["Always"]);
    spec.forbid_all(&["activeDeadlineSeconds"], &format!("activeDeadlineSeconds in {kind} is not Supported"));
}

/// Upstream reports an unknown type on the strategy as a whole.
fn strategy_type(strategy: &Value, path: &str, known: &[&str], errors: &mut Errors) {
    if !known.contains(&text(strategy, "/type")) {
        errors.push(FieldError::not_supported(path, strategy.clone(), known));
    }
}

fn validate_deployment(deployment: &Value) -> Errors {
    let mut errors = common(deployment, "ReplicaSet", "deployment");
    let strategy = deployment.pointer("/spec/strategy").unwrap_or(&Value::Null);
    let path = "spec.strategy";
    strategy_type(strategy, path, &["Recreate", "RollingUpdate"], &mut errors);
    match (text(strategy, "/type"), strategy.get("rollingUpdate")) {
        ("Recreate", Some(_)) => {
            let detail = "may not be specified when strategy `type` is 'Recreate'";
            errors.push(FieldError::forbidden("spec.strategy.rollingUpdate", detail));
        }
        ("RollingUpdate", Some(update)) => rolling_update(update, "spec.strategy.rollingUpdate", &mut errors),
        _ => {}
    }
    let deadline = int(deployment, "/spec/progressDeadlineSeconds");
    let ready = int(deployment, "/spec/minReadySeconds").unwrap_or(0);
    if let Some(deadline) = deadline.filter(|seconds| *seconds <= ready) {
        let detail = "must be greater than minReadySeconds";
        errors.push(FieldError::invalid("spec.progressDeadlineSeconds", deadline, detail));
    }
    errors
}

fn rolling_update(update: &Value, path: &str, errors: &mut Errors) {
    count_or_percent(update, path, "maxUnavailable", true, errors);
    count_or_percent(update, path, "maxSurge", false, errors);
    if is_zero(update.get("maxUnavailable")) && is_zero(update.get("maxSurge")) {
        let bad = update.get("maxUnavailable").cloned().unwrap_or(Value::Null);
        let detail = "may not be 0 when `maxSurge` is 0";
        errors.push(FieldError::invalid(format!("{path}.maxUnavailable"), bad, detail));
    }
}

fn is_zero(amount: Option<&Value>) -> bool {
    match amount {
        // Upstream reads a malformed text as zero.
        Some(Value::String(text)) => {
            percent(text).map_or_else(|| text.parse().unwrap_or(0_i64) == 0, |share| share == 0)
        }
        Some(number) => number.as_i64() == Some(0),
        None => true,
    }
}

fn validate_replica_set(set: &Value) -> Errors {
    common(set, "ReplicaSet", "deployment")
}

/// The set as its pods see it: each claim template is a volume, which takes the place of one of the same name, and the
/// controller names the host.
fn as_its_pods(set: &Value) -> Value {
    let mut set = set.clone();
    let claims: BTreeSet<String> = items(&set, "/spec/volumeClaimTemplates")
        .iter()
        .map(|claim| text(claim, "/metadata/name").to_owned())
        .collect();
    each_mut(&mut set, "spec.template.spec", &mut |spec| {
        remove(spec, "hostname");
        remove(spec, "subdomain");
        if claims.is_empty() {
            return;
        }
        let own =
            items(spec, "/volumes").iter().filter(|volume| !claims.contains(text(volume, "/name"))).cloned();
        let claimed =
            claims.iter().map(|name| json!({"name": name, "persistentVolumeClaim": {"claimName": name}}));
        let volumes: Vec<Value> = claimed.chain(own).collect();
        crate::walk::set(spec, "volumes", volumes);
    });
    set
}

fn validate_stateful_set(set: &Value) -> Errors {
    let mut errors = common(&as_its_pods(set), "StatefulSet", "statefulset");
    let spec = set.get("spec").unwrap_or(&Value::Null);
    errors.extend(judge_at(spec, "spec", |spec| {
        if !matches!(spec.text_of("podManagementPolicy"), "OrderedReady" | "Parallel") {
            spec.at("podManagementPolicy").invalid("must be 'OrderedReady' or 'Parallel'");
        }
        spec.at("serviceName").optional_name(names::dns_label);
        spec.at("ordinals.start").not_negative();
        for event in ["whenDeleted", "whenScaled"] {
            spec.at("persistentVolumeClaimRetentionPolicy").at(event).optional_one_of(&["Retain", "Delete"]);
        }
        spec.at("volumeClaimTemplates").items().for_each(|template| claim::spec(template.at("spec")));
    }));
    let strategy = spec.get("updateStrategy").unwrap_or(&Value::Null);
    let path = "spec.updateStrategy";
    let kind = text(strategy, "/type");
    if !matches!(kind, "OnDelete" | "RollingUpdate") {
        errors.push(FieldError::invalid(path, strategy.clone(), "must be 'RollingUpdate' or 'OnDelete'"));
    }
    if let Some(update) = strategy.get("rollingUpdate").filter(|_| kind == "OnDelete") {
        let detail = "only allowed for updateStrategy 'RollingUpdate'";
        errors.push(FieldError::invalid(format!("{path}.rollingUpdate"), update.clone(), detail));
    }
    if let Some(update) = strategy.get("rollingUpdate").filter(|_| kind == "RollingUpdate") {
        let path = format!("{path}.rollingUpdate");
        not_negative(update, &path, "partition", &mut errors);
        count_or_percent(update, &path, "maxUnavailable", true, &mut errors);
        if let Some(amount) = update.get("maxUnavailable").filter(|amount| is_zero(Some(amount))) {
            errors.push(FieldError::invalid(format!("{path}.maxUnavailable"), amount.clone(), "cannot be 0"));
        }
    }
    errors
}

fn validate_daemon_set(set: &Value) -> Errors {
    let mut errors = common(set, "DaemonSet", "daemonset");
    let strategy = set.pointer("/spec/updateStrategy").unwrap_or(&Value::Null);
    strategy_type(strategy, "spec.updateStrategy", &["RollingUpdate", "OnDelete"], &mut errors);
    if let Some(update) = strategy.get("rollingUpdate").filter(|_| strategy["type"] == "RollingUpdate") {
        let path = "spec.updateStrategy.rollingUpdate";
        count_or_percent(update, path, "maxUnavailable", true, &mut errors);
        count_or_percent(update, path, "maxSurge", true, &mut errors);
        let (unavailable, surge) = (update.get("maxUnavailable"), update.get("maxSurge"));
        let shown = |amount: Option<&Value>| amount.cloned().unwrap_or(Value::Null);
        match (is_zero(unavailable), is_zero(surge)) {
            (true, true) => {
                let detail = "cannot be 0 when maxSurge is 0";
                errors.push(FieldError::required(format!("{path}.maxUnavailable"), detail));
            }
            (false, false) => {
                let detail = "may not be set when maxUnavailable is non-zero";
                errors.push(FieldError::invalid(format!("{path}.maxSurge"), shown(surge), detail));
            }
            (true, false) | (false, true) => {}
        }
    }
    errors
}

fn validate_replication_controller(rc: &Value) -> Errors {
    let mut errors = Vec::new();
    check::run(rc, COUNTS, &mut errors);
    errors.extend(judge_at(&rc["spec"], "spec", |spec| {
        let (labels, template) = (spec.at("selector"), spec.at("template"));
        labels.required();
        if !template.is_set() {
            return template.missing("");
        }
        let found = template.at("metadata.labels");
        if labels.entries().any(|(key, value)| found.value[key] != *value.value) {
            found.invalid(pod::UNSELECTED);
        }
        endless_template(template, "ReplicationController");
    }));
    errors
}

fn validate_revision(revision: &Value) -> Errors {
    let mut errors = Vec::new();
    not_negative(revision, "", "revision", &mut errors);
    match &revision["data"] {
        Value::Object(_) => {}
        Value::Null => errors.push(FieldError::required("data", "data is mandatory")),
        _ => errors.push(FieldError::required("data", "data must be a valid JSON object")),
    }
    errors
}

fn same_selector(new: &Value, old: &Value) -> Errors {
    let mut errors = Vec::new();
    immutable(new, old, "/spec/selector", &mut errors);
    errors
}

fn stateful_set_update(new: &Value, old: &Value) -> Errors {
    all_immutable(
        new,
        old,
        &["/spec/selector", "/spec/volumeClaimTemplates", "/spec/serviceName", "/spec/podManagementPolicy"],
    )
}

fn replicas_field(object: &Value) -> Vec<(&'static str, String)> {
    vec![("status.replicas", int(object, "/status/replicas").unwrap_or(0).to_string())]
}
