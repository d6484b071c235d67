//! Runs `testdata/definitions.txt`, and computes statuses.

use balsa_schema::script;
use serde_json::{Value, json};

use super::{TakenNames, default, note_stored_version, status, validate, validate_update, warnings};

/// The status that the client sends is not judged, but stays for the next change.
fn act(last: &mut Value, command: &str, body: &str) -> String {
    let mut definition = script::yaml(body);
    let sent = definition["status"].take();
    definition["status"] = if command == "redefine" { last["status"].clone() } else { json!({}) };
    default(&mut definition);
    note_stored_version(&mut definition);
    let (errors, warnings) = match command {
        "define" => (validate(&definition), warnings(&definition, None)),
        "redefine" => (validate_update(&definition, last), warnings(&definition, Some(last))),
        other => panic!("unknown command {other:?}"),
    };
    if let Some(conditions) = sent.get("conditions") {
        definition["status"]["conditions"] = conditions.clone();
    }
    *last = definition;
    let mut lines: Vec<String> = errors.iter().map(|error| format!("! {error}\n")).collect();
    lines.sort();
    lines.extend(warnings.iter().map(|warning| format!("warning: {warning}\n")));
    lines.concat()
}

#[test]
fn definitions_are_judged_as_by_the_stock_server() {
    let script = include_str!("../testdata/definitions.txt");
    expect_test::expect_file!["../testdata/definitions.txt"].assert_eq(&script::run(script, act));
}

fn definition(names: Value) -> Value {
    let schema = json!({"openAPIV3Schema": {"type": "object"}});
    let mut definition = json!({
        "metadata": {"name": "widgets.example.com"},
        "spec": {
            "group": "example.com", "scope": "Cluster", "names": names,
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}],
        },
    });
    default(&mut definition);
    definition
}

/// `NamesAccepted=True NoConflicts: no conflicts found`, a line for each condition.
fn conditions(status: &Value) -> Vec<String> {
    let word = |condition: &Value, field: &str| condition[field].as_str().expect("a text").to_owned();
    let line = |condition: &Value| {
        let [kind, status, reason, message] =
            ["type", "status", "reason", "message"].map(|field| word(condition, field));
        format!("{kind}={status} {reason}: {message}")
    };
    status["conditions"].as_array().expect("conditions").iter().map(line).collect()
}

fn now() -> jiff::Timestamp {
    jiff::Timestamp::from_second(1_700_000_000).expect("in range")
}

#[test]
fn a_definition_is_established_when_its_objects_are_served() {
    let mut widgets = definition(json!({"plural": "widgets", "kind": "Widget", "shortNames": ["wd"]}));
    let taken = TakenNames::default();
    widgets["status"] = status(&widgets, &taken, false, now());
    let accepted = "NamesAccepted=True NoConflicts: no conflicts found";
    let installing = "Established=False Installing: the initial names have been accepted";
    assert_eq!(conditions(&widgets["status"]), [accepted, installing]);
    widgets["status"] = status(&widgets, &taken, true, now());
    let established = "Established=True InitialNamesAccepted: the initial names have been accepted";
    assert_eq!(conditions(&widgets["status"]), [accepted, established]);
    let names = json!({"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList", "shortNames": ["wd"]});
    assert_eq!(widgets["status"]["acceptedNames"], names);
    assert_eq!(widgets["status"]["storedVersions"], json!(["v1"]));
    // A fixpoint: nothing is written again, whatever the time.
    let later = now() + jiff::SignedDuration::from_secs(60);
    assert_eq!(status(&widgets, &taken, true, later), widgets["status"]);
}

#[test]
fn names_of_others_are_not_accepted() {
    let mut taken = TakenNames::default();
    taken.add(&json!({"plural": "gadgets", "singular": "gadget", "kind": "Gadget", "listKind": "GadgetList", "shortNames": ["g"]}));
    let wanted = json!({"plural": "widgets", "singular": "gadget", "kind": "Widget", "shortNames": ["g", "gadgets", "w"]});
    let found = status(&definition(wanted), &taken, true, now());
    let lines = conditions(&found);
    let conflict =
        "NamesAccepted=False ShortNamesConflict: [\"g\" is already in use, \"gadgets\" is already in use]";
    assert_eq!(lines, [conflict, "Established=False NotAccepted: not all names are accepted"]);
    assert_eq!(
        found["acceptedNames"],
        json!({"plural": "widgets", "kind": "Widget", "listKind": "WidgetList"})
    );
}

#[test]
fn formats_that_nothing_checks_are_told_once() {
    let mut widgets = definition(json!({"plural": "widgets", "kind": "Widget"}));
    let schema = json!({"type": "object", "properties": {"a": {"type": "string", "format": "k8s-name"}, "b": {"type": "string", "format": "date"}}});
    widgets["spec"]["versions"][0]["schema"]["openAPIV3Schema"] = schema;
    assert_eq!(warnings(&widgets, None), ["unrecognized format \"k8s-name\""]);
    assert!(warnings(&widgets, Some(&widgets)).is_empty());
}

#[test]
fn only_a_stored_definition_may_have_a_pattern_that_go_refuses() {
    let with_pattern = |pattern: &str| {
        let mut definition = definition(json!({"plural": "widgets", "kind": "Widget"}));
        definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"] =
            json!({"a": {"type": "string", "pattern": pattern}});
        note_stored_version(&mut definition);
        definition
    };
    let stored = with_pattern(r"\u00e9");
    assert!(validate(&stored)[0].detail.ends_with("invalid escape sequence: `\\u`"));
    assert_eq!(validate_update(&stored, &stored), []);
    assert_eq!(validate_update(&with_pattern(r"\u00ea"), &stored).len(), 1);
}
