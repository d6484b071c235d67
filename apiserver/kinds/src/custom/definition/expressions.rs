//! The expressions of a schema's rules: whether they compile, and whether they can cost too much.
//!
//! A rule is run once for each value of its place, so its cost counts as often as a request has room for such values.

use std::sync::Arc;

use balsa_cel::{Environment, Shape, limits};
use balsa_schema::error::FieldError;
use serde_json::Value;

use crate::custom::rules::{compile_message, compile_rule, environment};
use crate::walk::{entries, flag, items, join, text};

/// Cost units of one rule. *Stock.*
const RULE_COST: u64 = 10_000_000;
/// Cost units of all rules of a schema. *Stock.*
const SCHEMA_COST: u64 = 100_000_000;

/// What is known of the schema before its expressions are looked at.
pub(super) struct Known<'a> {
    /// Complaints about its words. Below a place with any, nothing is compiled.
    pub(super) errors: &'a [FieldError],
    /// The schema is the stored one, which may have rules that a newer server finds too expensive.
    pub(super) is_unchanged: bool,
}

/// Complaints about all rules below `schema`, which is structural.
pub(super) fn complaints(schema: &Value, path: &str, known: &Known<'_>) -> Vec<FieldError> {
    let mut check = Check { errors: Vec::new(), total: 0, expensive: Vec::new(), known };
    check.visit(schema, path, &Place { is_resource: true, most: Some(1), uncorrelated: None });
    if check.total > SCHEMA_COST {
        check.expensive.sort_by_key(|(cost, _)| std::cmp::Reverse(*cost));
        for (_, path) in check.expensive.iter().take(4) {
            let detail =
                "contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema";
            check.errors.push(FieldError::forbidden(path, detail));
        }
        let what = "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema";
        check.errors.push(FieldError::forbidden(path, too_expensive(what, check.total, SCHEMA_COST)));
    }
    check.errors
}

struct Place {
    is_resource: bool,
    /// How many values there can be, if all lists and maps above have a limit.
    most: Option<u64>,
    /// The first list or map above whose old and new items cannot be told to be the same.
    uncorrelated: Option<String>,
}

struct Check<'a> {
    errors: Vec<FieldError>,
    total: u64,
    expensive: Vec<(u64, String)>,
    known: &'a Known<'a>,
}

impl Check<'_> {
    fn visit(&mut self, schema: &Value, path: &str, place: &Place) {
        let most = match text(schema, "/type") {
            "array" => schema["maxItems"].as_i64(),
            "object" if schema["additionalProperties"].is_object() => schema["maxProperties"].as_i64(),
            _ => Some(1),
        };
        let most = place.most.and_then(|above| Some(above.saturating_mul(u64::try_from(most?).unwrap_or(0))));
        let below = |schema: &Value, is_correlated: bool| Place {
            is_resource: flag(schema, "/x-kubernetes-embedded-resource"),
            most,
            uncorrelated: place.uncorrelated.clone().or_else(|| (!is_correlated).then(|| path.to_owned())),
        };
        for (name, field) in entries(schema, "/properties") {
            self.visit(field, &format!("{}[{name}]", join(path, "properties")), &below(field, true));
        }
        if let Some(each) = schema.get("additionalProperties").filter(|each| each.is_object()) {
            self.visit(each, &join(path, "additionalProperties"), &below(each, true));
        }
        if let Some(each) = schema.get("items").filter(|each| each.is_object()) {
            let is_correlated = text(schema, "/x-kubernetes-list-type") == "map";
            self.visit(each, &join(path, "items"), &below(each, is_correlated));
        }
        let rules = items(schema, "/x-kubernetes-validations");
        if rules.is_empty() || self.known.errors.iter().any(|error| error.field.starts_with(path)) {
            return;
        }
        let shape = Shape::of(schema, place.is_resource, "self").map_or_else(Shape::unknown, Arc::new);
        let most = place.most.unwrap_or(limits::REQUEST_BYTES / (shape.least_bytes + 1));
        for (at, rule) in rules.iter().enumerate() {
            self.rule(
                rule,
                &format!("{}[{at}]", join(path, "x-kubernetes-validations")),
                &shape,
                most,
                place.uncorrelated.as_deref(),
            );
        }
    }

    fn rule(&mut self, rule: &Value, path: &str, shape: &Arc<Shape>, most: u64, uncorrelated: Option<&str>) {
        let environment = environment(shape, flag(rule, "/optionalOldSelf"));
        let at = format!("{path}.rule");
        let expression = text(rule, "/rule");
        let program = compile_rule(expression, &environment);
        match &program {
            Err(error) => self.errors.push(FieldError::invalid(&at, rule.clone(), error.as_str())),
            Ok(program) => {
                self.cost("estimated rule cost", program.most_cost().saturating_mul(most), &at);
                self.message(rule, &environment, format!("{path}.messageExpression"));
            }
        }
        let uses_old_self = program.is_ok_and(|program| program.uses("oldSelf"));
        let optional = rule.get("optionalOldSelf").filter(|value| !value.is_null());
        if let (true, Some(list)) = (uses_old_self, uncorrelated) {
            let detail =
                format!("oldSelf cannot be used on the uncorrelatable portion of the schema within {list}");
            self.errors.push(FieldError::invalid(at, expression, detail));
        } else if let (false, Some(optional)) = (uses_old_self, optional) {
            let (at, detail) =
                (format!("{path}.optionalOldSelf"), "may not be set if oldSelf is not used in rule");
            self.errors.push(FieldError::invalid(at, optional.clone(), detail));
        }
    }

    fn message(&mut self, rule: &Value, environment: &Environment, at: String) {
        let message = text(rule, "/messageExpression");
        if message.is_empty() {
            return;
        }
        match compile_message(message, environment) {
            Err(error) => self.errors.push(FieldError::invalid(at, rule.clone(), error)),
            Ok(program) => self.cost("estimated messageExpression cost", program.most_cost(), &at),
        }
    }

    fn cost(&mut self, what: &str, cost: u64, path: &str) {
        if cost > RULE_COST && !self.known.is_unchanged {
            self.errors.push(FieldError::forbidden(path, too_expensive(what, cost, RULE_COST)));
        }
        self.total = self.total.saturating_add(cost);
        if cost >= SCHEMA_COST / 100 {
            self.expensive.push((cost, path.to_owned()));
        }
    }
}

fn too_expensive(what: &str, cost: u64, limit: u64) -> String {
    let factor = match cost as f64 / limit as f64 {
        factor if factor > 100.0 => "more than 100x".to_owned(),
        factor if factor < 1.5 => format!("{factor:.6}x"),
        factor => format!("{factor:.1}x"),
    };
    let advice = "try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared";
    format!("{what} exceeds budget by factor of {factor} ({advice})")
}
