//! Keeps the listed fields of a JSON value. The text of any other field is reduced to its known [`phrases`].

use serde_json::{Value, json};

use super::phrases;

/// Names of fields at any depth, separated by spaces. Numbers and booleans are always kept.
pub struct Allowed {
    /// Strings and lists of strings that hold names, addresses, times or enumerations.
    pub strings: &'static str,
    /// Maps of such strings, whose keys are not known in advance.
    pub maps: &'static str,
}

impl Allowed {
    pub fn restrict(&self, value: &mut Value) {
        self.restrict_field("", value);
    }

    fn restrict_field(&self, name: &str, value: &mut Value) {
        match value {
            Value::Object(_) if is_listed(self.maps, name) => {}
            Value::Object(fields) => {
                fields.iter_mut().for_each(|(name, value)| self.restrict_field(name, value))
            }
            Value::Array(values) => values.iter_mut().for_each(|value| self.restrict_field(name, value)),
            Value::String(text) if !is_listed(self.strings, name) => *text = phrases::of_foreign(text),
            Value::String(_) | Value::Number(_) | Value::Bool(_) | Value::Null => {}
        }
    }
}

pub fn is_listed(list: &str, name: &str) -> bool {
    list.split_ascii_whitespace().any(|listed| listed == name)
}

/// Copies the fields at `paths`, such as `spec/nodeName status`.
pub fn only(object: &Value, paths: &str) -> Value {
    let mut kept = json!({});
    for path in paths.split_whitespace() {
        if let Some(value) = object.pointer(&format!("/{path}")) {
            *path.split('/').fold(&mut kept, |parent, name| &mut parent[name]) = value.clone();
        }
    }
    kept
}
