//! From JSON to nodes. The schema has been found structural, so nothing can fail.
//!
//! Nodes are made from the leaves up, each looked up among those that are there: a pod template that occurs three times
//! in a definition is there once.

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicU64, Ordering};

use balsa_cel::field_path::follow;
use serde_json::Value;
use smol_str::SmolStr;

use super::Structural;
use super::format::Format;
use super::node::{Fact, Float, Kind, NameId, Node, NodeId, Rest, Rule};
use crate::walk::{entries, flag, items, text};

pub(super) fn compile(schema: &Value) -> Structural {
    let mut names = BTreeSet::new();
    collect_names(schema, &mut names);
    let mut compiler =
        Compiler { names: names.into_iter().collect(), nodes: Vec::new(), known: HashMap::new() };
    let root = compiler.node(schema);
    static MADE: AtomicU64 = AtomicU64::new(0);
    let id = MADE.fetch_add(1, Ordering::Relaxed);
    let has_rules =
        compiler.nodes.iter().any(|node| node.facts.iter().any(|fact| matches!(fact, Fact::Rules(_))));
    Structural { id, nodes: compiler.nodes.into(), names: compiler.names.into(), root, has_rules }
}

/// The schemas right below this one.
pub(in crate::custom) fn below(schema: &Value) -> impl Iterator<Item = &Value> {
    let single = ["items", "additionalProperties", "not"].into_iter().filter_map(|word| schema.get(word));
    let lists = ["allOf", "anyOf", "oneOf"].into_iter().filter_map(|word| schema.get(word)?.as_array());
    let fields = schema.get("properties").and_then(Value::as_object);
    single.chain(lists.flatten()).chain(fields.into_iter().flat_map(|fields| fields.values()))
}

/// The same, to be changed. Combinations are left out: they hold no structure.
pub(in crate::custom) fn below_mut(schema: &mut Value) -> impl Iterator<Item = &mut Value> {
    let words = schema.as_object_mut().into_iter().flatten();
    words.flat_map(|(word, value)| match (word.as_str(), value) {
        ("items" | "additionalProperties", value) => vec![value],
        ("properties", Value::Object(fields)) => fields.values_mut().collect(),
        _ => Vec::new(),
    })
}

fn collect_names(schema: &Value, names: &mut BTreeSet<SmolStr>) {
    names.extend(entries(schema, "/properties").map(|(name, _)| SmolStr::new(name)));
    for list in ["/required", "/x-kubernetes-list-map-keys"] {
        names.extend(items(schema, list).iter().filter_map(Value::as_str).map(SmolStr::new));
    }
    below(schema).for_each(|schema| collect_names(schema, names));
}

struct Compiler {
    names: Vec<SmolStr>,
    nodes: Vec<Node>,
    known: HashMap<Node, NodeId>,
}

impl Compiler {
    fn node(&mut self, schema: &Value) -> NodeId {
        let on = |word: &str| flag(schema, &format!("/{word}"));
        let mut fields: Vec<(NameId, NodeId)> = entries(schema, "/properties")
            .map(|(name, schema)| (self.name(name), self.node(schema)))
            .collect();
        fields.sort_unstable_by_key(|(name, _)| *name);
        let node = Node {
            kind: Kind::parse(text(schema, "/type")),
            nullable: on("nullable"),
            int_or_string: on("x-kubernetes-int-or-string"),
            preserve: on("x-kubernetes-preserve-unknown-fields"),
            embedded: on("x-kubernetes-embedded-resource"),
            rest: match schema.get("additionalProperties") {
                None | Some(Value::Null) => Rest::Absent,
                Some(Value::Bool(false)) => Rest::Refused,
                Some(Value::Bool(true)) => Rest::Free,
                Some(each) => Rest::Each(self.node(each)),
            },
            items: schema.get("items").filter(|items| items.is_object()).map(|items| self.node(items)),
            fields: fields.into(),
            facts: self.facts(schema).into(),
        };
        match self.known.get(&node) {
            Some(id) => *id,
            None => {
                let id = NodeId(self.nodes.len() as u32);
                self.nodes.push(node.clone());
                self.known.insert(node, id);
                id
            }
        }
    }

    fn facts(&mut self, schema: &Value) -> Vec<Fact> {
        let Some(words) = schema.as_object() else { return Vec::new() };
        words.iter().filter_map(|(word, value)| self.fact(word, value, schema)).collect()
    }

    /// None for what says nothing, and for words that are no facts.
    fn fact(&mut self, word: &str, value: &Value, schema: &Value) -> Option<Fact> {
        let on = value == &Value::Bool(true);
        match word {
            "default" => (!value.is_null()).then(|| Fact::Default(Box::new(value.clone()))),
            "x-kubernetes-list-type" => match value.as_str()? {
                "set" => Some(Fact::Set),
                "map" => Some(Fact::ListMap(self.names_in(schema.get("x-kubernetes-list-map-keys")?)?)),
                _ => None,
            },
            "x-kubernetes-validations" => {
                let rules: Box<[Rule]> = value.as_array()?.iter().map(|value| rule(value, schema)).collect();
                (!rules.is_empty()).then_some(Fact::Rules(rules))
            }
            "format" => Format::of(schema).map(Fact::Format),
            "pattern" => {
                value.as_str().filter(|text| !text.is_empty()).map(|text| Fact::Pattern(text.into()))
            }
            "maxLength" => value.as_i64().map(Fact::MaxLength),
            "minLength" => value.as_i64().map(Fact::MinLength),
            "multipleOf" => value.as_f64().map(Float::new).map(Fact::MultipleOf),
            "maximum" => value.as_f64().map(Float::new).map(Fact::Maximum),
            "exclusiveMaximum" => on.then_some(Fact::MaximumIsExclusive),
            "minimum" => value.as_f64().map(Float::new).map(Fact::Minimum),
            "exclusiveMinimum" => on.then_some(Fact::MinimumIsExclusive),
            "maxItems" => value.as_i64().map(Fact::MaxItems),
            "minItems" => value.as_i64().map(Fact::MinItems),
            "maxProperties" => value.as_i64().map(Fact::MaxProperties),
            "minProperties" => value.as_i64().map(Fact::MinProperties),
            "required" => self.names_in(value).map(Fact::Required),
            "enum" => {
                let values = value.as_array().filter(|values| !values.is_empty())?;
                Some(Fact::Enum(values.as_slice().into()))
            }
            "allOf" => self.nodes_in(value).map(Fact::AllOf),
            "anyOf" => self.nodes_in(value).map(Fact::AnyOf),
            "oneOf" => self.nodes_in(value).map(Fact::OneOf),
            "not" => value.is_object().then(|| Fact::Not(self.node(value))),
            _ => None,
        }
    }

    fn nodes_in(&mut self, value: &Value) -> Option<Box<[NodeId]>> {
        let schemas = value.as_array().filter(|schemas| !schemas.is_empty())?;
        Some(schemas.iter().map(|schema| self.node(schema)).collect())
    }

    fn names_in(&self, value: &Value) -> Option<Box<[NameId]>> {
        let names = value.as_array().filter(|names| !names.is_empty())?;
        Some(names.iter().filter_map(Value::as_str).map(|name| self.name(name)).collect())
    }

    fn name(&self, name: &str) -> NameId {
        let at = self.names.binary_search_by(|known| known.as_str().cmp(name));
        NameId(at.expect("every name was collected") as u32)
    }
}

fn rule(value: &Value, schema: &Value) -> Rule {
    let word = |name: &str| SmolStr::new(text(value, name));
    Rule {
        rule: word("/rule"),
        message: word("/message"),
        message_expression: word("/messageExpression"),
        reason: word("/reason"),
        field_path: follow(text(value, "/fieldPath"), schema, true)
            .map(|found| found.shown.into())
            .unwrap_or_default(),
        optional_old_self: flag(value, "/optionalOldSelf"),
    }
}
