//! Constant defaults as data: "in every object that `at` addresses, `field` is this unless it is set".

use serde_json::{Map, Value};

use crate::walk::{each_mut, set, set_absent};

/// One constant default; `at` is a pattern as in [`crate::walk`]. Nothing is created on the way to `at`.
pub(super) struct Rule(pub &'static str, pub &'static str, pub Constant);

#[derive(Clone, Copy)]
pub(super) enum Constant {
    Text(&'static str),
    Number(i64),
    Flag(bool),
    /// `{}`
    Object,
    /// `["…"]`
    Texts(&'static [&'static str]),
}

impl From<Constant> for Value {
    fn from(constant: Constant) -> Value {
        match constant {
            Constant::Text(text) => Value::from(text),
            Constant::Number(number) => Value::from(number),
            Constant::Flag(flag) => Value::from(flag),
            Constant::Object => Value::Object(Map::new()),
            Constant::Texts(texts) => Value::from(texts.to_vec()),
        }
    }
}

/// As `fill`, for fields that are always written by Go's clients: zero and empty say nothing there.
pub(super) fn fill_zeros(object: &mut Value, rules: &[Rule]) {
    for Rule(at, field, constant) in rules {
        each_mut(object, at, &mut |place| {
            let says_nothing = match place.get(*field) {
                None | Some(Value::Null) => true,
                Some(Value::String(text)) => text.is_empty(),
                Some(Value::Number(number)) => number.as_i64() == Some(0),
                Some(Value::Bool(_) | Value::Array(_) | Value::Object(_)) => false,
            };
            if says_nothing {
                set(place, field, *constant);
            }
        });
    }
}

/// Applies the rules in order, so that a later rule sees what an earlier one created.
pub(super) fn fill(object: &mut Value, rules: &[Rule]) {
    for Rule(at, field, constant) in rules {
        each_mut(object, at, &mut |place| set_absent(place, field, *constant));
    }
}
