//! Runs `testdata/strategic.txt` and `testdata/json.txt`.

use serde_json::Value;

use super::{json, merge, strategic};
use crate::error::ApiError;
use crate::{limits, script};

#[derive(Default)]
struct State {
    kind: String,
    object: Value,
}

fn act(state: &mut State, command: &str, body: &str) -> String {
    if let Some(kind) = command.strip_prefix("object ") {
        state.kind = kind.to_owned();
        state.object = script::yaml(body);
        return String::new();
    }
    let kind = script::kind(&state.kind);
    let patch = script::yaml(body).to_string();
    let result = match command {
        "strategic" => strategic(kind, &state.object, patch.as_bytes()),
        "merge" => merge(kind, &state.object, patch.as_bytes()),
        "json" => json(kind, &state.object, patch.as_bytes()),
        other => panic!("unknown command {other}"),
    };
    match result {
        Ok(object) => {
            state.object = object;
            script::to_yaml(&state.object)
        }
        Err(error) => describe(&error),
    }
}

fn describe(error: &ApiError) -> String {
    let causes = error.status().details.iter().flat_map(|details| &details.causes);
    let causes: Vec<String> = causes.map(|cause| format!("\n  {}", cause.message)).collect();
    format!("error {}: {error}{}", error.code(), causes.concat())
}

/// Why a JSON patch of these operations on a small object is refused.
fn refusal(operations: &[Value]) -> String {
    let object = serde_json::json!({"data": {"a": "0123456789"}});
    let patch = Value::Array(operations.to_vec()).to_string();
    assert!(patch.len() < limits::REQUEST_BODY_BYTES && operations.len() <= limits::PATCH_OPERATIONS);
    describe(&json(script::kind("v1 ConfigMap"), &object, patch.as_bytes()).expect_err("a refusal"))
}

/// Each copy doubles the object: forty of them would be more than any memory.
#[test]
fn copies_are_counted() {
    let double = |number: usize| serde_json::json!({"op": "copy", "from": "/data", "path": format!("/data/c{number}")});
    let operations: Vec<Value> = (0..40).map(double).collect();
    let refused = refusal(&operations);
    let limit = "Unable to complete the copy, the accumulated size increase of copy is ";
    assert!(refused.contains(limit) && refused.ends_with("exceeding the limit 3145728"), "{refused}");
}

/// Each operation is shallow; together they would nest until a walk over the object uses up the stack.
#[test]
fn nesting_has_an_end() {
    let deep = |levels: usize| (0..levels).fold(Value::Null, |value, _| serde_json::json!({"a": value}));
    let add =
        |at: usize| serde_json::json!({"op": "add", "path": "/a".repeat(at * 100 + 1), "value": deep(100)});
    assert!(refusal(&(0..100).map(add).collect::<Vec<_>>()).ends_with("exceeded max depth"));
    let wrap = [
        serde_json::json!({"op": "add", "path": "/b", "value": {"b": {}}}),
        serde_json::json!({"op": "move", "from": "/data", "path": "/b/b/data"}),
        serde_json::json!({"op": "move", "from": "/b", "path": "/data"}),
    ];
    let operations: Vec<Value> = std::iter::repeat_n(wrap, 200).flatten().collect();
    assert!(refusal(&operations).ends_with("exceeded max depth"));
}

/// Each insertion moves all that follows: a short patch of a long list would take minutes.
#[test]
fn lists_are_not_shifted_without_end() {
    let long = serde_json::json!({"op": "add", "path": "/data/a", "value": vec![0; 500_000]});
    let first = serde_json::json!({"op": "add", "path": "/data/a/0", "value": 0});
    let operations: Vec<Value> = std::iter::once(long).chain(std::iter::repeat_n(first, 9_999)).collect();
    assert!(refusal(&operations).ends_with("elements of lists had to be moved"));
}

/// Each repetition merges into the whole container again: unbounded, a large patch takes an hour.
#[test]
fn repeated_merge_keys_are_counted() {
    let env = serde_json::json!([{"name": "A", "value": "x".repeat(500_000)}]);
    let pod = serde_json::json!({"spec": {"containers": [{"name": "a", "env": env}]}});
    let patch = |times: usize| {
        let containers = vec![serde_json::json!({"name": "a", "env": [{"name": "B"}]}); times];
        let patch = serde_json::json!({"spec": {"containers": containers}}).to_string();
        strategic(script::kind("v1 Pod"), &pod, patch.as_bytes())
    };
    patch(3).expect("a few repetitions are fine");
    assert!(describe(&patch(1000).expect_err("a refusal")).ends_with("name each element once"));
}

#[test]
fn strategic_merge_patches() {
    let out = script::run(include_str!("../testdata/strategic.txt"), act);
    expect_test::expect_file!["../testdata/strategic.txt"].assert_eq(&out);
}

#[test]
fn json_and_merge_patches() {
    let out = script::run(include_str!("../testdata/json.txt"), act);
    expect_test::expect_file!["../testdata/json.txt"].assert_eq(&out);
}
