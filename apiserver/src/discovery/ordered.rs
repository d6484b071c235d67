//! Writes a discovery document with its fields in upstream's order, for scripts that search it as text.

use serde::{Serialize, Serializer};
use serde_json::Value;

/// Other fields follow alphabetically.
const ORDER: [&str; 13] = [
    "name",
    "singularName",
    "namespaced",
    "group",
    "groupVersion",
    "version",
    "kind",
    "apiVersion",
    "verbs",
    "shortNames",
    "categories",
    "versions",
    "preferredVersion",
];

pub struct Ordered<'a>(pub &'a Value);

impl Serialize for Ordered<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Value::Array(items) => serializer.collect_seq(items.iter().map(Ordered)),
            Value::Object(object) => {
                let mut fields: Vec<_> =
                    object.iter().map(|(name, value)| (name.as_str(), Ordered(value))).collect();
                // Only in a resource is `kind` not the type of the object itself.
                let is_type = |name| matches!(name, "kind" | "apiVersion") && !object.contains_key("verbs");
                fields.sort_by_key(|&(name, _)| {
                    (!is_type(name), ORDER.iter().position(|known| *known == name).unwrap_or(ORDER.len()))
                });
                serializer.collect_map(fields)
            }
            other => other.serialize(serializer),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Ordered;

    #[test]
    fn fields_have_the_order_of_go() {
        let text = r#"{"kind":"L","groupVersion":"v1","resources":[{"name":"a","kind":"A","verbs":[],"categories":[],"storageVersionHash":""}]}"#;
        assert_eq!(serde_json::to_string(&Ordered(&serde_json::from_str(text).unwrap())).unwrap(), text);
    }
}
