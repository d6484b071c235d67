//! Compiles and evaluates CEL. The first line is the expression, and the rest is a JSON object of variables. If one of them
//! is called `schema`, it is the schema of `self`.

use std::sync::Arc;

use balsa_cel::{Cost, Environment, Program, Shape, Variable, Variables, limits, to_json};
use serde_json::{Map, Value, json};

pub(super) fn check(input: &[u8]) {
    let Some((expression, data)) = super::two_parts(input) else { return };
    let data: Map<String, Value> = serde_json::from_str(data).unwrap_or_default();
    let shape = data.get("schema").and_then(|schema| Shape::of(schema, false, "self")).map(Arc::new);
    let (mut environment, mut variables) = (Environment::new().with_patches(), Variables::new());
    for (name, value) in &data {
        (environment, variables) = match shape.as_ref().filter(|_| name == "self") {
            Some(shape) => {
                (environment.with(name, Variable::Shaped(shape.clone())), variables.typed(name, value, shape))
            }
            None => (environment.with_dyn(name), variables.data(name, value)),
        };
    }
    let Ok(program) = Program::compile(expression, &environment) else { return };
    let mut budget = Cost::new(limits::PER_OBJECT_COST);
    if let Ok(value) = program.evaluate(&variables, &mut budget) {
        let cost = limits::PER_OBJECT_COST - budget.remaining();
        assert!(
            (0..=limits::PER_CALL_COST.cast_signed()).contains(&cost),
            "it succeeded at a cost of {cost}"
        );
        let _ = to_json(&value);
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let (mut seeds, mut variables) = (Vec::new(), "");
    for line in include_str!("../../../../proto/cel/src/testdata/expressions.txt").lines() {
        variables = line.strip_prefix("vars ").unwrap_or(variables);
        seeds.extend(line.strip_prefix(">> ").map(|expression| format!("{expression}\n{variables}")));
    }
    let typed = json!({
        "self": { "set": ["a"], "map": [{ "k": 1 }], "time": "2020-01-01T00:00:00Z", "wait": "1s", "port": 1 },
        "schema": { "type": "object", "properties": {
            "set": { "type": "array", "x-kubernetes-list-type": "set", "items": { "type": "string", "maxLength": 9 } },
            "map": { "type": "array", "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["k"], "maxItems": 9,
                     "items": { "type": "object", "additionalProperties": { "type": "integer" } } },
            "time": { "type": "string", "format": "date-time" },
            "wait": { "type": "string", "format": "duration" },
            "port": { "x-kubernetes-int-or-string": true },
        } },
    });
    let expressions = [
        "self.set + self.set == self.set",
        "(self.map + self.map).all(x, x.k > 0)",
        "self.time + self.wait",
        "type(self.port) == int",
        "[JSONPatch{op: 'add', path: '/a', value: Object.spec{a: self}}]",
    ];
    seeds.extend(expressions.map(|expression| format!("{expression}\n{typed}")));
    seeds.into_iter().map(String::into_bytes).collect()
}
