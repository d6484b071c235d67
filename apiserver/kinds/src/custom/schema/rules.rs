//! CEL rules and the values that they judge.

use std::cell::OnceCell;

use serde_json::Value;

use super::Structural;
use super::correlate::{Old, unchanged};
use super::node::{Fact, Rule};
use super::path::keyed;
use super::place::Place;
use crate::walk::join;

/// The rules of one place in the schema, met at one value.
pub struct RuleCall<'a> {
    pub rules: &'a [Rule],
    /// The same number for the same rules and schema, whatever object is judged: compiled programs are kept under it.
    pub place: usize,
    /// `spec.containers[0]`, empty for the object itself.
    pub path: &'a str,
    /// Never null.
    pub value: &'a Value,
    /// What `oldSelf` is.
    pub old: Option<&'a Value>,
    /// The value is what it was: a rule that does not use `oldSelf` may only warn.
    pub unchanged: bool,
    /// The `type` of the schema, which errors show in place of the value.
    pub value_type: &'static str,
}

impl Structural {
    /// Calls back for every value that has rules, in the order of the object, until the callback gives false.
    pub fn each_rule(&self, new: &Value, old: Option<&Value>, call: &mut dyn FnMut(RuleCall<'_>) -> bool) {
        if self.has_rules() {
            let root = self.root();
            let pair = old.map(|old| Pair::new(Old::new(old, new, root)));
            Walk { call, go_on: true }.visit(root, new, old, Ratchet { now: pair.as_ref(), above: None }, "");
        }
    }

    pub fn has_rules(&self) -> bool {
        self.has_rules
    }
}

/// As [`Structural::each_rule`] for a part of an object, none of which counts as unchanged. Returns false if it was stopped.
pub(super) fn each_rule_below(
    place: Place<'_>,
    value: &Value,
    old: Option<&Value>,
    path: &str,
    call: &mut dyn FnMut(RuleCall<'_>) -> bool,
) -> bool {
    let mut walk = Walk { call, go_on: true };
    walk.visit(place, value, old, Ratchet { now: None, above: None }, path);
    walk.go_on
}

fn rules_of(place: Place<'_>) -> &[Rule] {
    let rules = place.node.facts.iter().find_map(|fact| match fact {
        Fact::Rules(rules) => Some(&**rules),
        _ => None,
    });
    rules.unwrap_or_default()
}

/// The old value that a value corresponds to, or else the nearest one above that has any.
#[derive(Clone, Copy)]
struct Ratchet<'a> {
    now: Option<&'a Pair<'a>>,
    above: Option<&'a Pair<'a>>,
}

impl<'a> Ratchet<'a> {
    fn below(self, now: Option<&'a Pair<'a>>) -> Ratchet<'a> {
        Ratchet { now, above: self.now.or(self.above) }
    }
}

/// Two values that are compared at most once: every item of an atomic list asks whether the list has changed.
struct Pair<'a> {
    values: Old<'a>,
    is_unchanged: OnceCell<bool>,
}

impl<'a> Pair<'a> {
    fn new(values: Old<'a>) -> Pair<'a> {
        Pair { values, is_unchanged: OnceCell::new() }
    }

    fn is_unchanged(&self) -> bool {
        *self.is_unchanged.get_or_init(|| unchanged(self.values))
    }
}

struct Walk<'c> {
    call: &'c mut dyn FnMut(RuleCall<'_>) -> bool,
    go_on: bool,
}

impl Walk<'_> {
    fn visit(
        &mut self,
        place: Place<'_>,
        value: &Value,
        old: Option<&Value>,
        ratchet: Ratchet<'_>,
        path: &str,
    ) {
        if value.is_null() || !self.go_on {
            return;
        }
        let rules = rules_of(place);
        if !rules.is_empty() {
            let call = RuleCall {
                rules,
                place: place.id.0 as usize,
                path,
                value,
                old: old.filter(|old| !old.is_null()),
                unchanged: ratchet.now.or(ratchet.above).is_some_and(Pair::is_unchanged),
                value_type: place.node.kind.word(),
            };
            self.go_on = (self.call)(call);
        }
        match value {
            Value::Object(members) => {
                for (name, member) in members {
                    let old = old.and_then(|old| old.get(name));
                    let is_type = ratchet.above.is_none() && matches!(name.as_str(), "apiVersion" | "kind");
                    let pair = ratchet.now.and_then(|now| now.values.member(name)).map(Pair::new);
                    let ratchet = match is_type {
                        true => Ratchet { now: None, above: None },
                        false => ratchet.below(pair.as_ref()),
                    };
                    if let Some(field) = place.field(name) {
                        self.visit(field, member, old, ratchet, &join(path, name));
                    } else if let Some(each) = place.each() {
                        self.visit(each, member, old, ratchet, &keyed(path, name));
                    }
                }
            }
            Value::Array(items) => {
                let Some(each) = place.items() else { return };
                let mut elements =
                    ratchet.now.map(|now| now.values.elements()).unwrap_or_default().into_iter();
                for (at, item) in items.iter().enumerate() {
                    let element = elements.next().flatten();
                    let (old, pair) = (element.map(Old::value), element.map(Pair::new));
                    let ratchet = ratchet.below(pair.as_ref());
                    self.visit(each, item, old, ratchet, &format!("{path}[{at}]"));
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }
}
