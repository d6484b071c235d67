//! Scripts of writes, in `testdata/scripts`: what each kind accepts, fills in and refuses. `UPDATE_EXPECT=1` rewrites the answers.
//!
//! ```text
//! create v1 Pod {…}   creates an object from YAML; indented lines continue a step
//! stored v1 Pod {…}   takes it as it is, as an earlier release may have stored it
//! update {…}          applies a merge patch to the last object that was accepted
//! status {…}          does the same through the status subresource
//! show /pointer       prints a part of that object
//! row                 prints its row of a table, on 2 January 2026
//! > …                 is an answer: an error, or what is shown
//! ```

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::kinds_test::kind_of;
use super::walk::{child, remove};
use crate::schema::{FieldValidation, canonicalize, decode};

#[test]
fn scripts_get_their_answers() {
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata/scripts")).unwrap() {
        let path = entry.unwrap().path();
        let script = fs::read_to_string(&path).unwrap();
        let mut lines = script.lines().filter(|line| !line.starts_with('>')).peekable();
        let (mut stored, mut transcript) = (Value::Null, String::new());
        while let Some(line) = lines.next() {
            let mut step = format!("{line}\n");
            while let Some(more) = lines.next_if(|line| line.starts_with(' ')) {
                step += &format!("{more}\n");
            }
            transcript += &step;
            for line in run(&step, &mut stored).iter().flat_map(|answer| answer.lines()) {
                transcript += &format!("> {line}\n");
            }
        }
        expect_test::expect_file![path].assert_eq(&transcript);
    }
}

fn run(step: &str, stored: &mut Value) -> Vec<String> {
    if step.starts_with(['#', '\n']) {
        return Vec::new();
    }
    let (head, body) = step.split_at(step.find('{').unwrap_or(step.len()));
    let words: Vec<&str> = head.split_whitespace().collect();
    let mut new = match words[..] {
        ["show", pointer] => return vec![stored.pointer(pointer).unwrap_or(&Value::Null).to_string()],
        ["row"] => {
            let cells = kind_of(stored).row(stored, "2026-01-02T00:00:00Z".parse().unwrap());
            return vec![Value::from(cells).to_string()];
        }
        ["create" | "stored", version, kind] => {
            json!({"apiVersion": version, "kind": kind, "metadata": {"name": "x", "uid": "u"}})
        }
        ["update" | "status"] => stored.clone(),
        _ => panic!("unknown step: {step}"),
    };
    let kind = kind_of(&new);
    if kind.namespaced {
        new["metadata"]["namespace"] = json!("default");
    }
    merge(&mut new, serde_saphyr::from_str(body).expect(step));
    let mut new = decode::patched(kind, new, FieldValidation::Strict).expect(step).object;
    if words[0] != "stored" {
        kind.default(&mut new);
    }
    let errors = match words[0] {
        "create" => {
            kind.prepare_create(&mut new);
            kind.validate(&new)
        }
        "update" => {
            kind.prepare_update(&mut new, stored);
            kind.validate_update(&new, stored, &mut Vec::new())
        }
        "status" => {
            kind.prepare_status(&mut new, stored);
            kind.validate_status(&new, stored, &mut Vec::new())
        }
        _ => Vec::new(),
    };
    if errors.is_empty() {
        canonicalize(kind, &mut new);
        *stored = new;
    }
    errors.iter().map(ToString::to_string).collect()
}

fn merge(object: &mut Value, patch: Value) {
    let Value::Object(members) = patch else { return *object = patch };
    for (key, member) in members {
        if member.is_null() {
            remove(object, &key);
        } else {
            merge(child(object, &key), member);
        }
    }
}
