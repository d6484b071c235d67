//! Validation rules on whole objects, as data. `UPDATE_EXPECT=1` rewrites the expected lines.

use std::fmt::Write;
use std::sync::Arc;

use balsa_cel::field_path::follow;
use balsa_cel::{Cost, Shape, is_embedded, limits};
use expect_test::expect_file;
use serde_json::Value as Json;

use super::rules::{Rule, Rules, Subject, compile_message, compile_rule, environment};

/// A line after `>>` has a schema, and objects to judge. What follows is what a stock server says: the most that each rule
/// can cost or why it does not compile, the errors of the object, and what is left of the budget.
#[test]
fn rules() {
    let mut out = String::new();
    for line in include_str!("testdata/rules.txt").lines() {
        if let Some(case) = line.strip_prefix(">> ") {
            let case: Json = serde_json::from_str(case).expect(line);
            write!(out, "{line}\n{}", run(&case)).expect("a string");
        } else if line.is_empty() || line.starts_with('#') {
            writeln!(out, "{line}").expect("a string");
        }
    }
    expect_file!["testdata/rules.txt"].assert_eq(&out);
}

fn run(case: &Json) -> String {
    let mut out = String::new();
    estimates(&case["schema"], "", true, &mut out);
    if let Some(value) = case.get("self") {
        let mut walk = Walk {
            budget: Cost::new(case["budget"].as_i64().unwrap_or(limits::PER_OBJECT_COST)),
            out,
            stop: false,
        };
        walk.visit(&case["schema"], true, value, case.get("old"), "root");
        out = walk.out;
        writeln!(out, "remaining={}", walk.budget.remaining()).expect("a string");
    }
    out
}

fn entries(schema: &Json) -> impl Iterator<Item = &Json> {
    schema["x-kubernetes-validations"].as_array().into_iter().flatten()
}

/// Where the errors of each rule are reported.
fn field_paths(schema: &Json) -> Vec<String> {
    let shown = |rule| follow(text(rule, "fieldPath"), schema, true).map(|found| found.shown);
    entries(schema).map(|rule| shown(rule).unwrap_or_default()).collect()
}

fn rules_of<'r>(schema: &'r Json, field_paths: &'r [String]) -> Vec<Rule<'r>> {
    entries(schema)
        .zip(field_paths)
        .map(|(rule, field_path)| Rule {
            rule: text(rule, "rule"),
            message: text(rule, "message"),
            message_expression: text(rule, "messageExpression"),
            reason: text(rule, "reason"),
            field_path,
            optional_old_self: rule["optionalOldSelf"] == true,
        })
        .collect()
}

fn text<'r>(rule: &'r Json, word: &str) -> &'r str {
    rule[word].as_str().unwrap_or_default()
}

fn estimates(schema: &Json, path: &str, root: bool, out: &mut String) {
    let shape = Shape::of(schema, root, "self").map(Arc::new);
    let paths = field_paths(schema);
    for (index, rule) in rules_of(schema, &paths).into_iter().enumerate() {
        let environment = environment(shape.as_ref().expect("a shape"), rule.optional_old_self);
        match compile_rule(rule.rule, &environment) {
            Ok(program) => writeln!(out, "{path}[{index}]: max={}", program.most_cost()),
            Err(error) => writeln!(out, "{path}[{index}]: {error}"),
        }
        .expect("a string");
        if let Some(Err(error)) = (!rule.message_expression.is_empty())
            .then(|| compile_message(rule.message_expression, &environment))
        {
            writeln!(out, "{path}[{index}]: {error}").expect("a string");
        }
    }
    for (name, schema) in schema["properties"].as_object().into_iter().flatten() {
        estimates(schema, &format!("{path}.{name}"), is_embedded(schema), out);
    }
    for (word, shown) in [("items", "[]"), ("additionalProperties", "{}")] {
        if schema[word].is_object() {
            estimates(&schema[word], &format!("{path}{shown}"), is_embedded(&schema[word]), out);
        }
    }
}

/// Goes through fields and items, which correspond to old ones by their name only.
struct Walk {
    budget: Cost,
    out: String,
    stop: bool,
}

impl Walk {
    fn visit(&mut self, schema: &Json, root: bool, value: &Json, old: Option<&Json>, path: &str) {
        let paths = field_paths(schema);
        let rules = rules_of(schema, &paths);
        if !rules.is_empty() && !self.stop {
            let rules = Rules::compile(rules, Arc::new(Shape::of(schema, root, "self").expect("a shape")));
            let value_type = schema["type"].as_str().unwrap_or_default();
            let verdict =
                rules.judge(&Subject { path, value, old, unchanged: false, value_type }, &mut self.budget);
            verdict.errors.iter().for_each(|error| writeln!(self.out, "{error}").expect("a string"));
            self.stop |= verdict.stop;
        }
        for (name, value) in value.as_object().into_iter().flatten() {
            let old = old.and_then(|old| old.get(name));
            if let Some(schema) = schema["properties"].get(name) {
                self.visit(schema, is_embedded(schema), value, old, &format!("{path}.{name}"));
            } else if schema["additionalProperties"].is_object() {
                self.visit(&schema["additionalProperties"], false, value, old, &format!("{path}[{name}]"));
            }
        }
        for (index, value) in value.as_array().into_iter().flatten().enumerate() {
            self.visit(
                &schema["items"],
                is_embedded(&schema["items"]),
                value,
                None,
                &format!("{path}[{index}]"),
            );
        }
    }
}
