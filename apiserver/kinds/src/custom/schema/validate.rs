//! A value against a schema, with the complaints, their order and their texts of the stock validator.

use balsa_cel::aside;
use balsa_cel::pattern::Budget;
use balsa_schema::error::FieldError;
use serde_json::{Map, Value};

use super::complaint::{Complaint, Outcome, one};
use super::correlate::{Old, unchanged};
use super::format::Format;
use super::node::{Fact, Kind, Node, NodeId, Rest};
use super::number::Typed;
use super::path::shown_key;
use super::place::Place;
use super::{amount, pattern};
use crate::limits;

/// Steps for judging one value by one schema, without its text, its members and its enum.
const VALUE_STEPS: usize = 32;
const TOO_MUCH_WORK: &str = "validating the object against its schema takes too much work: \
                             shorten its strings and lists, or simplify the schema's patterns and combinations";

/// The whole object. With an old one, parts that did not change are not complained about.
pub(super) fn object(root: Place<'_>, new: &Value, old: Option<&Value>) -> Vec<FieldError> {
    judged(root, new, old.map(|old| Old::new(old, new, root)), "")
}

/// Its status alone.
pub(super) fn status(root: Place<'_>, new: &Value, old: &Value) -> Vec<FieldError> {
    let (Some(place), Some(status)) = (root.field("status"), new.get("status")) else { return Vec::new() };
    judged(place, status, Old::new(old, new, root).member("status"), "status")
}

/// A value on its own, such as a default.
pub(super) fn value(place: Place<'_>, value: &Value, path: &str) -> Vec<FieldError> {
    judged(place, value, None, path)
}

fn judged(place: Place<'_>, value: &Value, old: Option<Old<'_>>, below: &str) -> Vec<FieldError> {
    let attempt = |steps| judged_within(place, value, old, Budget::new(steps));
    // Patterns and combinations can make much work of a small object, so its size does not tell where to run this.
    let outcome = attempt(limits::INLINE_SCHEMA_STEPS).or_else(|| aside(|| attempt(limits::SCHEMA_STEPS)));
    outcome.unwrap_or_else(|| one(Complaint::general(TOO_MUCH_WORK.to_owned()))).into_errors(below)
}

/// None if the budget was too small: neither `not` nor ratcheting may turn that into a valid object.
pub(super) fn judged_within(
    place: Place<'_>,
    value: &Value,
    old: Option<Old<'_>>,
    budget: Budget,
) -> Option<Outcome> {
    let mut walk = Walk { path: String::new(), budget };
    let outcome = walk.ratcheted(place, value, old);
    (walk.budget.left() > 0).then_some(outcome)
}

struct Walk {
    /// `spec.containers[0]`; below a map at the root it starts with a dot.
    path: String,
    budget: Budget,
}

impl Walk {
    /// Without complaints if the value is what it was.
    fn ratcheted(&mut self, place: Place<'_>, value: &Value, old: Option<Old<'_>>) -> Outcome {
        let mut outcome = self.judge(place, value, old);
        if !outcome.is_valid() && old.is_some_and(unchanged) {
            outcome.complaints.clear();
        }
        outcome
    }

    fn judge(&mut self, place: Place<'_>, value: &Value, old: Option<Old<'_>>) -> Outcome {
        if self.budget.spend(steps(place.node, value)).is_err() {
            return Outcome::default();
        }
        let outcome = self.keywords(place, value, old);
        // A complaint can quote a whole enum. The next value or the end of the walk finds out if this was too much.
        let _ = self.budget.spend(outcome.bytes());
        outcome
    }

    fn keywords(&mut self, place: Place<'_>, value: &Value, old: Option<Old<'_>>) -> Outcome {
        let node = place.node;
        let mut outcome = Outcome::default();
        let format = node.facts.iter().find_map(|fact| match fact {
            Fact::Format(format) => Some(format),
            _ => None,
        });
        if value.is_null() {
            outcome.merge(self.null(node));
            outcome.merge(self.enum_(node, value));
            return outcome;
        }
        if is_typed(node) || format.is_some() {
            outcome.merge(self.type_(node, format, value));
            outcome.matches += 1;
        }
        outcome.merge(self.combinations(place, value));
        outcome.matches += 1;
        match value {
            Value::String(text) => {
                outcome.merge(self.text(node, text));
                outcome.matches += 1;
                if let Some(format) = format.filter(|format| format.is_for_text()) {
                    if !format.accepts(text) {
                        outcome.add(Complaint::type_(&self.path, format.written(), text));
                    }
                    outcome.matches += 1;
                }
            }
            Value::Number(number) => {
                outcome.merge(amount::judge(node, format, number, &self.path));
                outcome.matches += 1;
            }
            Value::Array(items) => {
                outcome.merge(self.items(place, items, old));
                outcome.matches += 1;
            }
            Value::Null | Value::Bool(_) | Value::Object(_) => {}
        }
        outcome.merge(self.enum_(node, value));
        outcome.matches += 1;
        if let Value::Object(members) = value {
            outcome.merge(self.members(place, members, old));
            outcome.matches += 1;
        }
        outcome.matches += 1;
        outcome
    }

    fn null(&self, node: &Node) -> Outcome {
        if is_typed(node) && !node.nullable {
            return one(Complaint::type_(&self.path, &type_words(node), "null"));
        }
        Outcome { matches: 1, ..Outcome::default() }
    }

    fn type_(&self, node: &Node, format: Option<&Format>, value: &Value) -> Outcome {
        let (word, found_format) = found(value);
        let fits = fits(node, value, word);
        let is_text_or_list = value.is_string() || value.is_array();
        if let Some(format) = format {
            if !is_text_or_list && !fits {
                return one(Complaint::type_(&self.path, format.written(), found_format));
            }
            let numeric = node.int_or_string || matches!(node.kind, Kind::Integer | Kind::Number);
            if !numeric && is_text_or_list {
                return Outcome { matches: 1, ..Outcome::default() };
            }
        }
        if !fits {
            return one(Complaint::type_(&self.path, &type_words(node), word));
        }
        Outcome { matches: 1, ..Outcome::default() }
    }

    fn text(&mut self, node: &Node, text: &str) -> Outcome {
        let length = || text.chars().count() as i64;
        let complaint = node.facts.iter().find_map(|fact| match fact {
            Fact::MaxLength(most) if length() > *most => Some(Complaint::too_long(&self.path, *most)),
            _ => None,
        });
        let complaint = complaint.or_else(|| {
            node.facts.iter().find_map(|fact| match fact {
                Fact::MinLength(least) if length() < *least => {
                    let what = format!("be at least {least} chars long");
                    Some(Complaint::should(&self.path, &what, text))
                }
                _ => None,
            })
        });
        let complaint = complaint.or_else(|| {
            node.facts.iter().find_map(|fact| match fact {
                Fact::Pattern(pattern) => match pattern::matches(pattern, text, &mut self.budget) {
                    Ok(true) => None,
                    Ok(false) => Some(Complaint::should(&self.path, &format!("match '{pattern}'"), text)),
                    Err(error) => {
                        let what = format!("match '{pattern}, but pattern is invalid: {error}'");
                        Some(Complaint::should(&self.path, &what, text))
                    }
                },
                _ => None,
            })
        });
        complaint.map(one).unwrap_or_default()
    }

    fn enum_(&self, node: &Node, value: &Value) -> Outcome {
        let allowed = node.facts.iter().find_map(|fact| match fact {
            Fact::Enum(values) => Some(&**values),
            _ => None,
        });
        match allowed {
            Some(allowed) if !allowed.iter().any(|one| is_same(value, one)) => {
                one(Complaint::not_in_enum(&self.path, value, allowed))
            }
            _ => Outcome::default(),
        }
    }

    fn items(&mut self, place: Place<'_>, items: &[Value], old: Option<Old<'_>>) -> Outcome {
        let mut outcome = Outcome { matches: 1, ..Outcome::default() };
        if let Some(each) = place.items() {
            let length = self.path.len();
            let mut olds = old.map(Old::elements).unwrap_or_default().into_iter();
            for (at, item) in items.iter().enumerate() {
                if self.budget.left() == 0 {
                    break;
                }
                self.path.push_str(&format!("[{at}]"));
                outcome.merge(self.ratcheted(each, item, olds.next().flatten()));
                self.path.truncate(length);
            }
        }
        let count = items.len();
        for fact in &place.node.facts {
            if let Fact::MinItems(least) = fact
                && (count as i64) < *least
            {
                let what = format!("have at least {least} items");
                outcome.add(Complaint::should(&self.path, &what, count));
            }
        }
        for fact in &place.node.facts {
            if let Fact::MaxItems(most) = fact
                && count as i64 > *most
            {
                outcome.add(Complaint::too_many(&self.path, "items", count, *most));
            }
        }
        outcome
    }

    fn members(&mut self, place: Place<'_>, members: &Map<String, Value>, old: Option<Old<'_>>) -> Outcome {
        let mut outcome = Outcome::default();
        let count = members.len();
        for fact in &place.node.facts {
            match fact {
                Fact::MinProperties(least) if (count as i64) < *least => {
                    let what = format!("have at least {least} properties");
                    outcome.add(Complaint::should(&self.path, &what, count));
                }
                Fact::MaxProperties(most) if count as i64 > *most => {
                    outcome.add(Complaint::too_many(&self.path, "properties", count, *most));
                }
                _ => {}
            }
        }
        let length = self.path.len();
        for (name, value) in members {
            match place.field(name) {
                Some(field) => {
                    if length > 0 {
                        self.path.push('.');
                    }
                    self.path.push_str(name);
                    // The version of an object is converted before it gets here, so it cannot tell a change.
                    let is_type = length == 0 && matches!(name.as_str(), "kind" | "apiVersion");
                    let old = old.filter(|_| !is_type).and_then(|old| old.member(name));
                    outcome.merge(self.ratcheted(field, value, old));
                }
                None => match place.node.rest {
                    Rest::Refused => outcome.add(Complaint::forbidden(&self.path, name)),
                    Rest::Each(each) => {
                        self.path.push('.');
                        self.path.push_str(shown_key(name));
                        let old = old.and_then(|old| old.member(name));
                        outcome.merge(self.ratcheted(place.at(each), value, old));
                    }
                    Rest::Absent | Rest::Free => {}
                },
            }
            self.path.truncate(length);
        }
        for fact in &place.node.facts {
            if let Fact::Required(names) = fact {
                let absent =
                    names.iter().map(|id| place.name(*id)).filter(|name| !members.contains_key(*name));
                absent.for_each(|name| outcome.add(Complaint::required(&self.path, name)));
            }
        }
        outcome
    }

    fn combinations(&mut self, place: Place<'_>, value: &Value) -> Outcome {
        let mut outcome = Outcome::default();
        let facts = &place.node.facts;
        for fact in facts {
            if let Fact::AnyOf(branches) = fact {
                outcome.merge(self.any_of(place, branches, value));
            }
        }
        for fact in facts {
            if let Fact::OneOf(branches) = fact {
                outcome.merge(self.one_of(place, branches, value));
            }
        }
        for fact in facts {
            if let Fact::AllOf(branches) = fact {
                outcome.merge(self.all_of(place, branches, value));
            }
        }
        for fact in facts {
            if let Fact::Not(branch) = fact
                && self.judge(place.at(*branch), value, None).is_valid()
            {
                outcome.add(self.combination("must not validate the schema (not)"));
            }
        }
        outcome.matches += 1;
        outcome
    }

    fn any_of(&mut self, place: Place<'_>, branches: &[NodeId], value: &Value) -> Outcome {
        let mut best: Option<Outcome> = None;
        for branch in branches {
            let outcome = self.judge(place.at(*branch), value, None);
            if outcome.is_valid() {
                return outcome;
            }
            if best.as_ref().is_none_or(|best| outcome.matches > best.matches) {
                best = Some(outcome);
            }
        }
        let mut outcome = one(self.combination("must validate at least one schema (anyOf)"));
        outcome.merge(best.unwrap_or_default());
        outcome
    }

    fn one_of(&mut self, place: Place<'_>, branches: &[NodeId], value: &Value) -> Outcome {
        let (mut valid, mut first, mut best): (usize, Option<Outcome>, Option<Outcome>) = (0, None, None);
        for branch in branches {
            let outcome = self.judge(place.at(*branch), value, None);
            if outcome.is_valid() {
                valid += 1;
                best = None;
                first.get_or_insert(outcome);
            } else if valid == 0 && best.as_ref().is_none_or(|best| outcome.matches > best.matches) {
                best = Some(outcome);
            }
        }
        let found = match valid {
            1 => return first.unwrap_or_default(),
            0 => "Found none valid".to_owned(),
            many => format!("Found {many} valid alternatives"),
        };
        let mut outcome =
            one(self.combination(&format!("must validate one and only one schema (oneOf). {found}")));
        outcome.merge(best.unwrap_or_default());
        outcome
    }

    fn all_of(&mut self, place: Place<'_>, branches: &[NodeId], value: &Value) -> Outcome {
        let mut outcome = Outcome::default();
        let mut valid = 0;
        for branch in branches {
            let one = self.judge(place.at(*branch), value, None);
            valid += usize::from(one.is_valid());
            outcome.merge(one);
        }
        if valid != branches.len() {
            let end = if valid == 0 { ". None validated" } else { "" };
            outcome.add(self.combination(&format!("must validate all the schemas (allOf){end}")));
        }
        outcome
    }

    fn combination(&self, what: &str) -> Complaint {
        Complaint::general(format!("{:?} {what}", self.path))
    }
}

/// The work of judging a value, without the values in it and without its pattern.
fn steps(node: &Node, value: &Value) -> usize {
    let listed = |fact: &Fact| match fact {
        Fact::Enum(values) => values.len(),
        Fact::Required(names) => names.len() * 4,
        _ => 0,
    };
    let own = match value {
        Value::String(text) => text.len() / 4,
        Value::Object(members) => members.len() * 4,
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Array(_) => 0,
    };
    VALUE_STEPS + own + node.facts.iter().map(listed).sum::<usize>()
}

fn is_typed(node: &Node) -> bool {
    node.int_or_string || node.kind != Kind::Open
}

fn type_words(node: &Node) -> String {
    if node.int_or_string { "integer,string".to_owned() } else { node.kind.word().to_owned() }
}

/// Type and format of a value.
fn found(value: &Value) -> (&'static str, &'static str) {
    match value {
        Value::Null => ("null", ""),
        Value::Bool(_) => ("boolean", ""),
        Value::String(_) => ("string", ""),
        Value::Array(_) => ("array", ""),
        Value::Object(_) => ("object", ""),
        Value::Number(number) => match Typed::of(number) {
            Typed::Int(_) => ("integer", "int64"),
            Typed::Float(_) => ("number", "float64"),
        },
    }
}

fn fits(node: &Node, value: &Value, word: &str) -> bool {
    let takes = |kind: Kind| match node.int_or_string {
        true => matches!(kind, Kind::Integer | Kind::String),
        false => node.kind == kind,
    };
    match value {
        Value::Number(number) => {
            takes(Kind::Number) || (takes(Kind::Integer) && Typed::of(number).is_whole())
        }
        _ => takes(Kind::parse(word)) && is_typed(node),
    }
}

/// Numbers are converted to the type that the schema's number has.
fn is_same(value: &Value, allowed: &Value) -> bool {
    match (value, allowed) {
        // An enum cannot allow null: the stock server skips it.
        (_, Value::Null) => false,
        (Value::Number(value), Value::Number(allowed)) => match (Typed::of(value), Typed::of(allowed)) {
            (Typed::Int(value), Typed::Int(allowed)) => value == allowed,
            (value, Typed::Float(allowed)) => value.as_f64() == allowed,
            (Typed::Float(value), Typed::Int(allowed)) => value as i64 == allowed,
        },
        _ => value == allowed,
    }
}
