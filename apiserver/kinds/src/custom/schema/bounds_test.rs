//! Large objects take linear work, and small ones cannot ask for much. Done item by item, the long lists here would take hours.

use balsa_cel::pattern::Budget;
use balsa_schema::measure::json_bytes;
use serde_json::{Value, json};

use super::{Structural, validate};
use crate::limits;

fn schema_of(spec: Value) -> Structural {
    Structural::compile(&json!({"type": "object", "properties": {"spec": spec}})).expect("structural")
}

fn errors(schema: &Structural, new: Value, old: Option<Value>) -> Vec<String> {
    let (new, old) = (json!({"spec": new}), old.map(|old| json!({"spec": old})));
    schema.validate(&new, old.as_ref(), &mut Vec::new()).iter().map(ToString::to_string).collect()
}

#[test]
fn entries_of_a_long_list_map_find_their_old_ones() {
    let schema = schema_of(json!({
        "type": "array", "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"],
        "items": {
            "type": "object", "required": ["name"],
            "x-kubernetes-validations": [{"rule": "self.size <= oldSelf.size"}],
            "properties": {"name": {"type": "string"}, "size": {"type": "integer", "minimum": 1}},
        },
    }));
    let old: Vec<Value> = (0..30_000).map(|at| json!({"name": at.to_string(), "size": 0})).collect();
    let mut new: Vec<Value> = old.iter().rev().cloned().collect();
    (new[7]["size"], new[8]["size"]) = (json!(-1), json!(1));
    let expected = [
        "spec[7].size: Invalid value: -1: spec[7].size in body should be greater than or equal to 1",
        "spec[8]: Invalid value: failed rule: self.size <= oldSelf.size",
    ];
    assert_eq!(errors(&schema, new.into(), Some(old.into())), expected);
}

#[test]
fn an_atomic_list_is_compared_once_for_the_rules_of_all_its_items() {
    let rules = json!([{"rule": "self > 0"}]);
    let schema =
        schema_of(json!({"type": "array", "items": {"type": "integer", "x-kubernetes-validations": rules}}));
    let list = json!(vec![0; 50_000]);
    let (object, mut warnings) = (json!({"spec": list}), Vec::new());
    assert_eq!(schema.validate(&object, Some(&object), &mut warnings), []);
    assert_eq!(warnings.len(), limits::COMPLAINTS);
    assert_eq!(errors(&schema, list, None).len(), limits::COMPLAINTS);
}

#[test]
fn errors_are_few_and_their_paths_short() {
    let resource = json!({"type": "object", "x-kubernetes-embedded-resource": true, "x-kubernetes-preserve-unknown-fields": true});
    let pairs = Value::from_iter((0..4_000).map(|at| at / 2));
    for (list, items) in [
        (json!({"type": "array", "items": {"type": "string"}}), pairs.clone()),
        (json!({"type": "array", "items": {"type": "integer"}, "x-kubernetes-list-type": "set"}), pairs),
        (json!({"type": "array", "items": resource}), json!(vec![json!({}); 4_000])),
    ] {
        let schema = schema_of(json!({"type": "object", "additionalProperties": list}));
        let found = errors(&schema, json!({"k".repeat(100_000): items}), None);
        assert!((1..=limits::COMPLAINTS).contains(&found.len()), "{}", found.len());
        assert!(found.iter().all(|error| error.len() < 4 * limits::SHOWN_KEY_BYTES));
    }
}

#[test]
fn a_pattern_that_uses_up_the_budget_gives_no_verdict() {
    let schema = schema_of(json!({"type": "string", "not": {"pattern": "a{0,1000}b"}}));
    let object = json!({"spec": "a".repeat(500) + "b"});
    let is_valid = |steps| {
        validate::judged_within(schema.root(), &object, None, Budget::new(steps))
            .map(|outcome| outcome.is_valid())
    };
    assert_eq!((is_valid(limits::INLINE_SCHEMA_STEPS), is_valid(limits::SCHEMA_STEPS)), (None, Some(false)));
    assert_eq!(errors(&schema, object["spec"].clone(), None).len(), 1);
}

#[test]
fn defaults_do_not_multiply_without_end() {
    let item =
        json!({"type": "object", "properties": {"text": {"type": "string", "default": "a".repeat(100_000)}}});
    let mut object = json!({"spec": vec![json!({}); 1_000]});
    schema_of(json!({"type": "array", "items": item})).default(&mut object);
    assert!((limits::STORED_OBJECT_BYTES..2 * limits::DEFAULTED_BYTES).contains(&json_bytes(&object)));
}
