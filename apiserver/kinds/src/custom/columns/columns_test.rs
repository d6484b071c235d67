//! Cells, selectable fields and scales of custom resources.

use serde_json::{Value, json};

use super::{Columns, JsonPath, Scale, SelectableFields};

fn object() -> Value {
    json!({
        "apiVersion": "example.com/v1", "kind": "Widget",
        "metadata": {"name": "a", "creationTimestamp": "2023-11-14T22:13:20Z", "labels": {"example.com/x": "y"}},
        "spec": {"size": 3, "share": 1.5, "on": true, "list": ["a", "b"], "hosts": [{"name": "x"}, {"name": "y"}], "none": null},
        "status": {"conditions": [{"type": "Ready", "status": "True"}, {"type": "Old", "status": "False"}]},
    })
}

fn cell(kind: &str, path: &str) -> Value {
    let version = json!({"additionalPrinterColumns": [{"name": "X", "type": kind, "jsonPath": path}]});
    let now = jiff::Timestamp::from_second(1_700_000_060).expect("in range");
    Columns::compile(&version).cells(&object(), now).pop().expect("a cell")
}

#[test]
fn cells_are_those_of_the_stock_server() {
    for (kind, path, wanted) in [
        ("integer", ".spec.size", json!(3)),
        ("integer", ".spec.share", json!(1)),
        ("number", ".spec.share", json!(1.5)),
        ("boolean", ".spec.on", json!(true)),
        ("string", ".spec.on", json!("true")),
        ("string", ".spec.size", json!("3")),
        ("string", ".spec.list", json!("[\"a\",\"b\"]")),
        ("string", ".spec.missing.field", json!(null)),
        ("string", ".spec.none", json!("<no value>")),
        ("integer", ".spec.list", json!(null)),
        ("date", ".metadata.creationTimestamp", json!("60s")),
        ("date", ".spec.list[0]", json!("<invalid>")),
        ("string", ".spec.hosts[0].name", json!("x")),
        ("string", ".spec.hosts[-1].name", json!("y")),
        ("string", ".spec.hosts[5].name", json!(null)),
        ("string", ".spec.hosts[*].name", json!("x")),
        ("string", ".spec.hosts[1:].name", json!("y")),
        ("string", ".status.conditions[?(@.type==\"Ready\")].status", json!("True")),
        ("string", ".status.conditions[?(@.type=='Old')].status", json!("False")),
        ("string", ".status.conditions[?(@.type==\"Gone\")].status", json!(null)),
        ("string", ".status.conditions[?(@.missing)].status", json!(null)),
        ("string", ".metadata.labels.example\\.com/x", json!("y")),
        ("string", ".metadata.labels['example\\.com/x']", json!("y")),
        ("string", "..type", json!("Ready")),
        ("string", ".spec.hosts[0,1].name", json!("x")),
        ("string", ".spec.hosts[:1].name", json!("x")),
        ("string", ".spec.hosts[?(@.name>\"x\")].name", json!("y")),
        ("string", ".status.conditions[?(@.type!=\"Ready\")].status", json!("False")),
        ("string", ".spec['size']", json!("3")),
        ("string", ".spec.size.x", json!(null)),
        ("string", "$.spec.size", json!("3")),
    ] {
        assert_eq!(cell(kind, path), wanted, "{kind} {path}");
    }
}

#[test]
fn a_kind_without_columns_prints_its_age() {
    let columns = Columns::compile(&json!({"name": "v1"}));
    let definitions = columns.definitions();
    let names: Vec<&str> =
        definitions.as_array().expect("a list").iter().filter_map(|one| one["name"].as_str()).collect();
    assert_eq!(names, ["Name", "Age"]);
    let now = jiff::Timestamp::from_second(1_700_000_120).expect("in range");
    assert_eq!(columns.cells(&object(), now), [json!("a"), json!("2m")]);
}

#[test]
fn selectable_fields_are_texts() {
    let version = json!({"selectableFields": [{"jsonPath": ".spec.size"}, {"jsonPath": ".spec.on"}, {"jsonPath": ".spec.gone"}]});
    let fields = SelectableFields::compile(&version);
    let values: Vec<(&str, String)> = fields.values(&object());
    assert_eq!(
        values,
        [("spec.size", "3".to_owned()), ("spec.on", "true".to_owned()), ("spec.gone", String::new())]
    );
}

#[test]
fn a_scale_reads_and_writes_its_paths() {
    let paths = json!({"specReplicasPath": ".spec.size", "statusReplicasPath": ".status.size", "labelSelectorPath": ".status.selector"});
    let scale = Scale::compile(&json!({"subresources": {"scale": paths}})).expect("a scale");
    let mut object = object();
    let (read, replicas) = scale.read(&object).expect("integers");
    assert_eq!(replicas, Some(3));
    assert_eq!(read["spec"], json!({"replicas": 3}));
    assert_eq!(read["status"], json!({"replicas": 0}));
    scale.write(&mut object, 5).expect("an object");
    assert_eq!(object["spec"]["size"], 5);
    object["spec"]["size"] = json!(-1);
    object["status"]["size"] = json!("x");
    object["status"]["selector"] = json!(1);
    let errors: Vec<String> = scale.validate(&object, false).iter().map(ToString::to_string).collect();
    assert_eq!(
        errors,
        [
            ".spec.size: Invalid value: -1: should be a non-negative integer",
            ".status.size: Invalid value: 0: .status.size accessor error: x is of the type string, expected int64",
            ".status.selector: Invalid value: \"\": .status.selector accessor error: 1 is of the type int64, expected string",
        ]
    );
}

#[test]
fn paths_that_are_none_are_refused() {
    for path in [".a[", ".a[?(@.b==1]", ".a[x]", "foo"] {
        assert!(JsonPath::parse(path).is_err(), "{path}");
    }
}

/// Each union doubles the values that the path has found.
#[test]
fn a_path_that_visits_too_much_finds_nothing() {
    let nested = (0..40).fold(json!(1), |inner, _| json!([inner]));
    let path = |step: &str| super::json_path::JsonPath::parse(&step.repeat(40)).expect("a path");
    assert_eq!(path("[0]").find(&nested).map(|found| found.len()), Ok(1));
    assert!(path("[0,0]").find(&nested).is_err());
}
