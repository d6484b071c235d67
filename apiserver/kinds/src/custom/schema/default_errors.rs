//! Whether the defaults of a schema satisfy it.

use balsa_cel::{Cost, limits};
use balsa_schema::error::FieldError;
use serde_json::{Map, Value, json};

use super::place::Place;
use super::{compile, embedded, prune, validate};
use crate::walk::join;

/// The checks that a stored definition may be excused from.
#[derive(Clone, Copy)]
pub(in crate::custom) struct DefaultChecks {
    /// A default has no unknown fields.
    pub pruned: bool,
    /// A default satisfies the CEL rules of its schema, and that of the root has a kind and a version.
    pub rules: bool,
}

/// Complaints about defaults. The schema is structural; `path` is where it stands.
pub(in crate::custom) fn default_errors(
    schema: &Value,
    path: &str,
    checks: DefaultChecks,
) -> Vec<FieldError> {
    let compiled = compile::compile(schema);
    let budget = Some(Cost::new(limits::PER_OBJECT_COST)).filter(|_| checks.rules && compiled.has_rules());
    let mut walk = Walk { checks, budget, errors: Vec::new(), steps: Vec::new() };
    walk.visit(compiled.root(), compiled.root(), path, false);
    walk.errors
}

enum Step {
    Field(String),
    Element,
}

struct Walk {
    checks: DefaultChecks,
    /// Shared by the rules of all defaults. None if they are not run, or no longer.
    budget: Option<Cost>,
    errors: Vec<FieldError>,
    /// From the innermost resource to here.
    steps: Vec<Step>,
}

impl Walk {
    /// `in_meta`: in the type or the metadata of the resource.
    fn visit(&mut self, place: Place<'_>, resource: Place<'_>, path: &str, in_meta: bool) {
        if place.node.embedded && !self.steps.is_empty() {
            let steps = std::mem::take(&mut self.steps);
            self.default(place, place, path, false);
            self.below(place, place, path, false);
            self.steps = steps;
        } else {
            self.default(place, resource, path, in_meta);
            self.below(place, resource, path, in_meta);
        }
    }

    fn below(&mut self, place: Place<'_>, resource: Place<'_>, path: &str, in_meta: bool) {
        if let Some(each) = place.items() {
            self.steps.push(Step::Element);
            self.visit(each, resource, &join(path, "items"), in_meta);
            self.steps.pop();
        }
        for (name, field) in place.fields() {
            let is_resource = self.steps.is_empty();
            let in_meta = in_meta || (is_resource && prune::RESOURCE_MEMBERS.contains(&name));
            self.steps.push(Step::Field(name.to_owned()));
            self.visit(field, resource, &format!("{}[{name}]", join(path, "properties")), in_meta);
            self.steps.pop();
        }
    }

    fn default(&mut self, place: Place<'_>, resource: Place<'_>, path: &str, in_meta: bool) {
        let Some(default) = place.default() else { return };
        let path = join(path, "default");
        let mut errors = Vec::new();
        if in_meta {
            let object = self.surrounded(default.clone());
            let complaints = embedded::complaints(resource, &object);
            if !complaints.is_empty() {
                let texts: Vec<String> = complaints.iter().map(ToString::to_string).collect();
                let detail = format!("must result in valid metadata: {}", texts.join(", "));
                errors.push(FieldError::invalid(&path, default.clone(), detail));
            }
        } else {
            let mut pruned = default.clone();
            prune::part(place, &mut pruned);
            if self.checks.pruned && pruned != *default {
                self.errors.push(FieldError::invalid(&path, default.clone(), "must not have unknown fields"));
            }
            match embedded::coerce(place, &mut pruned, &path) {
                Err(error) => errors.push(error),
                Ok(_) if self.checks.rules && self.steps.is_empty() && pruned.is_object() => {
                    let found = embedded::complaints(place, &pruned).into_iter();
                    errors
                        .extend(found.map(|error| FieldError { field: join(&path, &error.field), ..error }));
                }
                Ok(_) => embedded::validate(place, &pruned, &path, &mut errors),
            }
        }
        if errors.is_empty() {
            errors = validate::value(place, default, &path);
        }
        // A default must hold on an update that keeps it, and on a create.
        for old in [Some(default), None] {
            if let Some(budget) = self.budget.as_mut().filter(|_| errors.is_empty())
                && !place.schema.enforce_on_default(place, (default, old), &path, budget, &mut errors)
            {
                self.budget = None;
            }
        }
        self.errors.extend(errors);
    }

    /// The smallest resource in which the value is at its place.
    fn surrounded(&self, value: Value) -> Value {
        let wrap = |value: Value, step: &Step| match step {
            Step::Field(name) => Value::Object(Map::from_iter([(name.clone(), value)])),
            Step::Element => Value::Array(vec![value]),
        };
        let mut object = self.steps.iter().rev().fold(value, wrap);
        for (name, word) in [("apiVersion", "validation/v1"), ("kind", "Validation")] {
            if object.get(name).is_none() {
                object[name] = json!(word);
            }
        }
        object
    }
}
