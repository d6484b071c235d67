//! Compares two versions of an object field by field. List items are matched by their name or type if they have one.

use std::fmt;

use balsa_machinery::history::Change;
use balsa_machinery::json_diff::{self, Difference, Segment, Style};
use serde::Serialize;
use serde_json::Value;

/// These change with almost every write.
const BOOKKEEPING: [&str; 3] = ["metadata.resourceVersion", "metadata.managedFields", "metadata.generation"];
/// It repeats the whole object.
const LAST_APPLIED: &str = "metadata.annotations.kubectl.kubernetes.io/last-applied-configuration";

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Field {
    pub path: String,
    /// Null means absent.
    pub old: Value,
    pub new: Value,
}

pub fn between(old: &Value, new: &Value) -> Vec<Field> {
    let fields = json_diff::between(old, new, Style::Fields).into_iter().map(field);
    fields.filter(|field| !BOOKKEEPING.contains(&field.path.as_str()) && field.path != LAST_APPLIED).collect()
}

/// It is empty for a creation and for a deletion.
pub fn of(change: &Change) -> Vec<Field> {
    change.before.as_ref().zip(change.after.as_ref()).map(|(old, new)| between(old, new)).unwrap_or_default()
}

fn field(Difference { path, old, new }: Difference<'_>) -> Field {
    let spell = |(depth, segment)| match segment {
        Segment::Field(name) if depth == 0 => name.to_owned(),
        Segment::Field(name) => format!(".{name}"),
        Segment::NamedItem(name) => format!("[{name}]"),
        Segment::Position(at) => format!("[{at}]"),
    };
    Field {
        path: path.into_iter().enumerate().map(spell).collect(),
        old: old.cloned().unwrap_or_default(),
        new: new.cloned().unwrap_or_default(),
    }
}

impl Field {
    pub fn is_below(&self, top: &str) -> bool {
        self.path.split(['.', '[']).next() == Some(top)
    }
}

impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self { path, old: Value::Null, new } => write!(f, "+ {path}: {new}"),
            Self { path, old, new: Value::Null } => write!(f, "- {path}: {old}"),
            Self { path, old, new } => write!(f, "~ {path}: {old} → {new}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn items_are_matched_by_name_and_no_change_is_hidden() {
        let (a, b) = (json!({ "name": "a" }), json!({ "name": "b" }));
        for (old, new, expected) in [
            (json!([b]), json!([a, { "name": "b", "n": 1 }]), r#"+ x[a].name: "a"; + x[b].n: 1"#),
            (
                json!([a, b]),
                json!([b, a]),
                r#"~ x: [{"name":"a"},{"name":"b"}] → [{"name":"b"},{"name":"a"}]"#,
            ),
            (json!([a]), json!([a, a]), r#"~ x: [{"name":"a"}] → [{"name":"a"},{"name":"a"}]"#),
            (json!({ "emptyDir": {} }), json!({}), "- x.emptyDir: {}"),
        ] {
            let fields = between(&json!({ "x": old }), &json!({ "x": new, "metadata": { "generation": 2 } }));
            assert_eq!(fields.iter().map(Field::to_string).collect::<Vec<_>>().join("; "), expected);
        }
    }
}
