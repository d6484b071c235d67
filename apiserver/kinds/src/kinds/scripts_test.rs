//! Scripts of writes, in `testdata/scripts`: what each kind accepts, fills in and refuses. `UPDATE_EXPECT=1` rewrites the answers.
//!
//! ```text
//! create v1 Pod {…}   creates an object from YAML; indented lines continue a step
//! stored v1 Pod {…}   takes it as it is, as an earlier release may have stored it
//! update {…}          applies a merge patch to the last object that was accepted
//! status {…}          does the same through the status subresource
//! part resize {…}     does the same through a subresource that changes a part of the object
//! show /pointer       prints a part of that object
//! row                 prints its row of a table, on 2 January 2026
//! warnings            prints the warnings that its creation gets
//! > …                 is an answer: an error, or what is shown
//! ```

use std::fs;
use std::path::Path;

use balsa_base::flags::kubernetes::Features;
use balsa_schema::error::FieldError;
use balsa_schema::{FieldValidation, canonicalize, decode};
use serde_json::{Value, json};

use super::Kind;
use super::kinds_test::kind_of;
use crate::walk::{child, remove};

const NOW: &str = "2026-01-02T00:00:00Z";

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
        ["warnings"] => return kind_of(stored).object_warnings(stored, None),
        ["row"] => {
            let cells = kind_of(stored).row(stored, NOW.parse().unwrap());
            return vec![Value::from(cells).to_string()];
        }
        ["create" | "stored", version, kind] => {
            json!({"apiVersion": version, "kind": kind, "metadata": {"name": "x", "uid": "u"}})
        }
        ["update" | "status"] | ["part", _] => stored.clone(),
        _ => panic!("unknown step: {step}"),
    };
    let kind = kind_of(&new);
    if kind.namespaced {
        new["metadata"]["namespace"] = json!("default");
    }
    merge(&mut new, serde_saphyr::from_str(body).expect(step));
    let mut new = decode::patched(kind, new, FieldValidation::Strict).expect(step).object;
    let errors = if words[0] == "stored" { Vec::new() } else { write(kind, &words, &mut new, stored) };
    if errors.is_empty() {
        canonicalize(kind, &mut new);
        *stored = new;
    }
    errors.iter().map(ToString::to_string).collect()
}

/// Takes the steps of the write path that belong to kinds, in its order.
fn write(kind: &Kind, words: &[&str], new: &mut Value, stored: &Value) -> Vec<FieldError> {
    let (hub, mut old, now) = (kind.working(), stored.clone(), NOW.parse().unwrap());
    kind.default(new);
    kind.to_hub(new);
    kind.to_hub(&mut old);
    let mut errors = match words {
        ["create", ..] => {
            hub.prepare_create(new);
            hub.finish_create(new);
            hub.default(new);
            hub.validate(new)
        }
        ["status"] => {
            hub.prepare_status(new, &old);
            hub.stamp_status(new, &old, now);
            hub.validate_status(new, &old, &mut Vec::new())
        }
        ["part", name] => {
            let part = kind.subresource(name).and_then(|subresource| subresource.part).unwrap();
            hub.prepare_part(part, new, &old, now);
            hub.validate_part(part, new, &old)
        }
        _ => {
            hub.prepare_update(new, &old);
            hub.validate_update(new, &old, &mut Vec::new())
        }
    };
    kind.refine_errors(&mut errors, new, Some(&old).filter(|_| words[0] != "create"), Features::default());
    kind.from_hub(new);
    errors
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
