//! Events: core v1, which is also how they are stored, and events.k8s.io/v1.

use balsa_machinery::names;
use serde_json::{Value, json};

use super::Hooks;
use super::bounds::{EVENT_WORD_BYTES, NOTE_BYTES};
use super::cursor::{Cursor, judge, judge_change};
use super::fields::mirror;
use crate::check::{Errors, IMMUTABLE, as_prefix};
use crate::metadata_rules;
use crate::walk::{set_absent, text};

/// Members of the stored form that a client of events.k8s.io cannot change.
const FIXED: &[&str] = &[
    "involvedObject",
    "reason",
    "message",
    "source",
    "firstTimestamp",
    "lastTimestamp",
    "count",
    "type",
    "eventTime",
    "action",
    "reportingComponent",
    "reportingInstance",
];

pub(super) const CORE: Hooks = Hooks {
    default,
    validate: |event| judge(event, validate),
    fields,
    name: names::path_segment,
    ..Hooks::NONE
};

pub(super) fn default(event: &mut Value) {
    set_absent(event, "source", json!({}));
    set_absent(event, "involvedObject", json!({}));
    // Served as null when unset: these are times without a value in the stock encoding.
    for field in ["firstTimestamp", "lastTimestamp", "eventTime"] {
        set_absent(event, field, Value::Null);
    }
    set_absent(event, "reportingComponent", "");
    set_absent(event, "reportingInstance", "");
}

fn validate(event: Cursor) {
    let (about, own) = (event.at("involvedObject.namespace"), text(event.value, "/metadata/namespace"));
    let is_new_style = event.has("eventTime");
    // Events about cluster-scoped objects live in `default`.
    let fits = match about.text() {
        "" => own == "default" || is_new_style && own == "kube-system",
        about => is_new_style || about == own,
    };
    if !fits {
        about.invalid_as(about.text(), "does not match event.namespace");
    }
    if is_new_style {
        new_style(event);
    }
}

/// Rules for an event with an `eventTime`, in either API group.
fn new_style(event: Cursor) {
    event.require_all(&["reportingComponent", "reportingInstance", "action", "reason"]);
    event.at("reportingComponent").name(names::qualified);
    for field in ["reportingInstance", "action", "reason", "message"] {
        let limit = if field == "message" { NOTE_BYTES } else { EVENT_WORD_BYTES };
        if event.at(field).len() > limit {
            event.at(field).invalid_as("", format!("can have at most {limit} characters"));
        }
    }
}

/// Adds the stricter rules of events.k8s.io/v1. The objects are in the stored form.
pub(super) fn validate_grouped(new: &Value, old: Option<&Value>, errors: &mut Errors) {
    errors.extend(match old {
        None => judge(new, grouped_create),
        Some(old) => judge_change(new, old, grouped_update),
    });
    for error in errors.iter_mut().filter(|error| error.field == "reportingComponent") {
        error.field = "reportingController".to_owned();
    }
}

fn grouped_create(event: Cursor) {
    event.at("metadata.name").optional_name(names::dns_subdomain);
    event.at("metadata.generateName").optional_name(|prefix| as_prefix(prefix, names::dns_subdomain));
    prefixed_finalizers(event);
    event.at("series").if_set(series);
    event.at("eventTime").required();
    if !matches!(event.text_of("type"), "Normal" | "Warning") {
        event.at("type").invalid_as("", format!("has invalid value: {}", event.text_of("type")));
    }
    for field in ["firstTimestamp", "lastTimestamp", "count", "source"].map(|field| event.at(field)) {
        if !is_blank(field) {
            field.invalid_as("", "needs to be unset");
        }
    }
}

fn grouped_update(event: Cursor, old: &Value) {
    event.at("series").if_set(series);
    prefixed_finalizers(event);
    event.at("related").unchanged(&old["related"]);
    for name in FIXED {
        let field = event.at(name);
        if *field.value != old[name] && !(is_blank(field) && is_blank(field.holding(&old[name]))) {
            field.invalid(IMMUTABLE);
        }
    }
}

fn prefixed_finalizers(event: Cursor) {
    event
        .at("metadata.finalizers")
        .items()
        .for_each(|finalizer| finalizer.name(metadata_rules::prefixed_finalizer));
}

fn series(series: Cursor) {
    if series.at("count").int() < 2 {
        series.at("count").invalid_as("", "should be at least 2");
    }
    series.at("lastObservedTime").required();
}

fn is_blank(field: Cursor) -> bool {
    field.is_empty() && field.int() == 0
}

fn fields(event: &Value) -> Vec<(&'static str, String)> {
    let source = match text(event, "/source/component") {
        "" => text(event, "/reportingComponent"),
        component => component,
    };
    vec![
        mirror(event, "involvedObject.kind", "/involvedObject/kind"),
        mirror(event, "involvedObject.namespace", "/involvedObject/namespace"),
        mirror(event, "involvedObject.name", "/involvedObject/name"),
        mirror(event, "involvedObject.uid", "/involvedObject/uid"),
        mirror(event, "involvedObject.apiVersion", "/involvedObject/apiVersion"),
        mirror(event, "involvedObject.resourceVersion", "/involvedObject/resourceVersion"),
        mirror(event, "involvedObject.fieldPath", "/involvedObject/fieldPath"),
        mirror(event, "reason", "/reason"),
        mirror(event, "reportingComponent", "/reportingComponent"),
        ("source", source.to_owned()),
        mirror(event, "type", "/type"),
    ]
}
