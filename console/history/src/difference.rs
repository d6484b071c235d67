//! Compares two versions of an object field by field. List items are matched by their name or type if they have one.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use balsa_machinery::history::Change;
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
    let mut fields = Vec::new();
    walk(String::new(), old, new, &mut fields);
    fields
}

/// It is empty for a creation and for a deletion.
pub fn of(change: &Change) -> Vec<Field> {
    change.before.as_ref().zip(change.after.as_ref()).map(|(old, new)| between(old, new)).unwrap_or_default()
}

fn walk(path: String, old: &Value, new: &Value, fields: &mut Vec<Field>) {
    if old == new || BOOKKEEPING.contains(&path.as_str()) || path == LAST_APPLIED {
        return;
    }
    let both = [old, new];
    let names: BTreeSet<_> =
        both.iter().filter_map(|value| value.as_object()).flat_map(|map| map.keys()).collect();
    if !names.is_empty() && both.iter().all(|value| value.is_object() || value.is_null()) {
        let dot = if path.is_empty() { "" } else { "." };
        names.into_iter().for_each(|name| walk(format!("{path}{dot}{name}"), &old[name], &new[name], fields));
    } else if let Some(pairs) = ["name", "type"].iter().find_map(|key| paired(old, new, key)) {
        pairs.into_iter().for_each(|(name, [old, new])| walk(format!("{path}[{name}]"), old, new, fields));
    } else {
        fields.push(Field { path, old: old.clone(), new: new.clone() });
    }
}

/// Returns `None` if `key` does not identify the items, or if their order has changed.
fn paired<'a>(old: &'a Value, new: &'a Value, key: &str) -> Option<BTreeMap<&'a str, [&'a Value; 2]>> {
    let (lists, mut pairs) = ([old.as_array()?, new.as_array()?], BTreeMap::new());
    for (side, list) in lists.iter().enumerate() {
        for item in *list {
            let pair = pairs.entry(item[key].as_str()?).or_insert([&Value::Null; 2]);
            std::mem::replace(&mut pair[side], item).as_null()?;
        }
    }
    let is_shared = |name: &&str| pairs[name].iter().all(|item| !item.is_null());
    let [old, new] = lists.map(|list| list.iter().filter_map(|item| item[key].as_str()).filter(is_shared));
    old.eq(new).then_some(pairs)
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
