//! Runs the CEL rules of a schema on an object.

use std::sync::{Arc, LazyLock};

use balsa_cel::{Cost, Shape, aside, limits};
use balsa_schema::error::{FieldError, FieldErrorKind};
use serde_json::{Map, Value, json};

use super::Structural;
use super::node::{Fact, NodeId, Rest};
use super::place::Place;
use super::rules::{RuleCall, each_rule_below};
use crate::custom::kept::Kept;
use crate::custom::rules::{Rule, Rules, Subject};
use crate::limits::COMPLAINTS;

/// Compiled rules of all schemas, by schema and the place in it. They are weighed by the places that their values have, each
/// of some hundred bytes: a rule at the root of a large schema knows all of it.
static PROGRAMS: LazyLock<Kept<(u64, usize), Arc<Rules>>> = LazyLock::new(|| Kept::new(100_000));

const NOT_CHECKED: &str = "some validation rules were not checked because the object was invalid; correct the existing errors to complete validation";

impl Structural {
    /// Adds what the rules complain about. They may rely on types and required fields, so they do not run without.
    pub(super) fn enforce_rules(
        &self,
        new: &Value,
        old: Option<&Value>,
        errors: &mut Vec<FieldError>,
        warnings: &mut Vec<String>,
    ) {
        if !self.has_rules() {
            return;
        }
        if errors.iter().any(|error| is_blocking(error.kind)) {
            let field = "<nil>".to_owned();
            errors.push(FieldError {
                kind: FieldErrorKind::Invalid,
                field,
                bad_value: None,
                detail: NOT_CHECKED.to_owned(),
            });
            return;
        }
        let mut budget = Cost::new(limits::PER_OBJECT_COST);
        let mut judge = |call: RuleCall<'_>| {
            let verdict = self.compiled(&call).judge(&call.subject(), &mut budget);
            errors.extend(verdict.errors);
            warnings.extend(verdict.warnings.into_iter().take(COMPLAINTS.saturating_sub(warnings.len())));
            !verdict.stop && errors.len() < COMPLAINTS
        };
        aside(|| self.each_rule(new, old, &mut judge));
    }

    /// Runs the rules at and below `place` on its default. Returns false if no further rule may run.
    pub(super) fn enforce_on_default(
        &self,
        place: Place<'_>,
        (default, old): (&Value, Option<&Value>),
        path: &str,
        budget: &mut Cost,
        errors: &mut Vec<FieldError>,
    ) -> bool {
        each_rule_below(place, default, old, path, &mut |call| {
            let verdict = self.compiled(&call).judge(&call.subject(), budget);
            errors.extend(verdict.errors);
            !verdict.stop && errors.len() < COMPLAINTS
        })
    }

    fn compiled(&self, call: &RuleCall<'_>) -> Arc<Rules> {
        let key = (self.id, call.place);
        if let Some(rules) = PROGRAMS.get(&key) {
            return rules;
        }
        let place = self.root().at(NodeId(call.place as u32));
        let is_resource = place.node.embedded || place.id == self.root;
        let shape = Shape::of(&schema_of(place), is_resource, "self").map_or_else(Shape::unknown, Arc::new);
        let weight = call.rules.len() + shape.places();
        let rules = call.rules.iter().map(|rule| Rule {
            rule: &rule.rule,
            message: &rule.message,
            message_expression: &rule.message_expression,
            reason: &rule.reason,
            field_path: &rule.field_path,
            optional_old_self: rule.optional_old_self,
        });
        let rules = Arc::new(Rules::compile(rules, shape));
        PROGRAMS.put(key, rules.clone(), weight);
        rules
    }
}

impl<'a> RuleCall<'a> {
    fn subject(&self) -> Subject<'a> {
        let RuleCall { path, value, old, unchanged, value_type, .. } = *self;
        Subject { path, value, old, unchanged, value_type }
    }
}

fn is_blocking(kind: FieldErrorKind) -> bool {
    use FieldErrorKind::{NotSupported, Required, TooLong, TooMany, TypeInvalid};
    matches!(kind, NotSupported | Required | TooLong | TooMany | TypeInvalid)
}

/// The schema of a place again, as far as expressions depend on it.
fn schema_of(place: Place<'_>) -> Value {
    let node = place.node;
    let mut schema = Map::new();
    let mut set = |word: &str, value: Value| schema.insert(word.to_owned(), value);
    for (word, on) in [
        ("nullable", node.nullable),
        ("x-kubernetes-int-or-string", node.int_or_string),
        ("x-kubernetes-preserve-unknown-fields", node.preserve),
        ("x-kubernetes-embedded-resource", node.embedded),
    ] {
        if on {
            set(word, true.into());
        }
    }
    if !node.kind.word().is_empty() {
        set("type", node.kind.word().into());
    }
    if let Some(items) = place.items() {
        set("items", schema_of(items));
    }
    if let (Rest::Each(_), Some(each)) = (node.rest, place.each()) {
        set("additionalProperties", schema_of(each));
    }
    let fields: Map<String, Value> =
        place.fields().map(|(name, field)| (name.to_owned(), schema_of(field))).collect();
    if !fields.is_empty() {
        set("properties", fields.into());
    }
    for fact in &node.facts {
        match fact {
            Fact::Default(value) => set("default", (**value).clone()),
            Fact::Set => set("x-kubernetes-list-type", "set".into()),
            Fact::ListMap(keys) => {
                set("x-kubernetes-list-type", "map".into());
                set("x-kubernetes-list-map-keys", keys.iter().map(|key| place.name(*key)).collect())
            }
            Fact::Format(format) => set("format", format.written().into()),
            Fact::MaxLength(most) => set("maxLength", json!(most)),
            Fact::MaxItems(most) => set("maxItems", json!(most)),
            Fact::MaxProperties(most) => set("maxProperties", json!(most)),
            Fact::Required(names) => set("required", names.iter().map(|name| place.name(*name)).collect()),
            Fact::Enum(values) => set("enum", values.to_vec().into()),
            _ => None,
        };
    }
    schema.into()
}
