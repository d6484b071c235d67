//! Runs `testdata/objects.txt`. Complaints are ordered by text, since the stock server has no order.

use balsa_schema::error::FieldError;
use balsa_schema::script;
use serde_json::Value;

use super::Structural;

#[derive(Default)]
struct State {
    schema: Option<Structural>,
    object: Value,
}

fn act(state: &mut State, command: &str, body: &str) -> String {
    let body = script::yaml(body);
    match command {
        "schema" => match Structural::compile(&body) {
            Ok(schema) => {
                state.schema = Some(schema);
                String::new()
            }
            Err(errors) => complaints(&errors),
        },
        "create" | "update" | "status" => write(state, body, command),
        other => panic!("unknown command {other:?}"),
    }
}

fn write(state: &mut State, mut object: Value, command: &str) -> String {
    let schema = state.schema.as_ref().expect("a schema");
    let unknown = match schema.decode(&mut object) {
        Ok(unknown) => unknown,
        Err(error) => return format!("!! {error}\n"),
    };
    schema.default(&mut object);
    let mut warnings = Vec::new();
    let errors = match command {
        "status" => schema.validate_status(&object, &state.object, &mut warnings),
        "update" => schema.validate(&object, Some(&state.object), &mut warnings),
        _ => schema.validate(&object, None, &mut warnings),
    };
    warnings.sort();
    let warnings: String = warnings.iter().map(|warning| format!("warning: {warning}\n")).collect();
    let unknown: String = unknown.iter().map(|path| format!("unknown {path}\n")).collect();
    let text = format!("{unknown}{object}\n{}{warnings}", complaints(&errors));
    state.object = object;
    text
}

fn complaints(errors: &[FieldError]) -> String {
    let mut lines: Vec<String> = errors
        .iter()
        .map(|error| match error.field.as_str() {
            "" => format!("! {}\n", error.detail),
            _ => format!("! {error}\n"),
        })
        .collect();
    lines.sort();
    lines.concat()
}

#[test]
fn objects_are_treated_as_by_the_stock_server() {
    let script = include_str!("../testdata/objects.txt");
    expect_test::expect_file!["../testdata/objects.txt"].assert_eq(&script::run(script, act));
}

/// A pod template in each of ten versions of one schema takes the room of one.
#[test]
fn equal_parts_are_kept_once() {
    let part =
        |name: &str| (name.to_owned(), script::yaml("{type: object, properties: {a: {type: string}}}"));
    let fields: serde_json::Map<String, Value> = (0..10).map(|at| part(&format!("f{at}"))).collect();
    let schema = serde_json::json!({"type": "object", "properties": fields});
    let compiled = Structural::compile(&schema).expect("structural");
    assert_eq!(compiled.nodes.len(), 3, "a text, an object with one, and the root");
}

#[test]
fn rules_are_handed_out_with_their_values() {
    let schema = script::yaml(
        "type: object
properties:
  spec:
    type: object
    x-kubernetes-validations: [{rule: self.least <= self.most, message: too little}]
    properties:
      least: {type: integer}
      most: {type: integer}
      rules:
        type: array
        x-kubernetes-list-type: map
        x-kubernetes-list-map-keys: [name]
        items:
          type: object
          required: [name]
          x-kubernetes-validations: [{rule: self.name == oldSelf.name}]
          properties: {name: {type: string}, size: {type: integer}}
",
    );
    let compiled = Structural::compile(&schema).expect("structural");
    let old = script::yaml("spec: {least: 1, rules: [{name: a, size: 1}, {name: b, size: 1}]}");
    let new = script::yaml("spec: {least: 1, rules: [{name: c}, {name: b, size: 1}, {name: a, size: 2}]}");
    let mut calls = Vec::new();
    compiled.each_rule(&new, Some(&old), &mut |call| {
        let old = call.old.map_or("none".to_owned(), |old| old["size"].to_string());
        calls.push(format!("{} old={old} unchanged={}", call.path, call.unchanged));
        true
    });
    let expected = [
        "spec old=null unchanged=false",
        "spec.rules[0] old=none unchanged=false",
        "spec.rules[1] old=1 unchanged=true",
        "spec.rules[2] old=1 unchanged=false",
    ];
    assert_eq!(calls, expected);
}

#[test]
fn patterns_are_those_of_go_and_stored_ones_keep_their_meaning() {
    for (pattern, good, bad) in [
        (r"^[\w-.]+$", "a-b.c", "a/b"),
        (r"^[\p{L}]{1,256}$", "Größe", "a1"),
        (r"^[\w-~]+$", "a-b~c", "a|b"),
        (r"^[\w\s-:]+$", "a :-", "a/b"),
        (r"^[^\000]+$", "a", "\0"),
        // Go refuses this one; an older version accepted it.
        (r"^\u00e9$", "é", "e"),
    ] {
        let schema = serde_json::json!({"type": "object", "properties": {"a": {"type": "string", "pattern": pattern}}});
        let schema = Structural::compile(&schema).expect(pattern);
        let errors = |text| schema.validate(&serde_json::json!({"a": text}), None, &mut Vec::new()).len();
        assert_eq!((errors(good), errors(bad)), (0, 1), "{pattern}");
    }
}
