//! The plain list of a version's resources, as the aggregated list has them: subresources stand in their resource.

use balsa_kinds::walk::{flag, items, text};
use serde_json::{Map, Value, json};

/// `list` is an `APIResourceList`.
pub fn resources(list: &Value) -> Value {
    let mut resources: Vec<Value> = Vec::new();
    let entries = items(list, "/resources");
    for entry in entries.iter().filter(|entry| !text(entry, "/name").contains('/')) {
        resources.push(resource(text(entry, "/name"), entry));
    }
    for entry in entries {
        let Some((parent, name)) = text(entry, "/name").split_once('/') else { continue };
        let below = json!({ "subresource": name, "responseKind": kind(entry), "verbs": entry["verbs"] });
        let at = resources.iter().position(|resource| resource["resource"] == parent);
        let at = at.unwrap_or_else(|| {
            let alone = json!({ "namespaced": entry["namespaced"], "verbs": [] });
            resources.push(resource(parent, &alone));
            resources.len() - 1
        });
        match resources[at].get_mut("subresources").and_then(Value::as_array_mut) {
            Some(subresources) => subresources.push(below),
            None => resources[at]["subresources"] = json!([below]),
        }
    }
    resources.into()
}

fn resource(name: &str, entry: &Value) -> Value {
    let mut out = Map::new();
    out.insert("resource".into(), name.into());
    out.insert("responseKind".into(), kind(entry));
    out.insert("scope".into(), if flag(entry, "/namespaced") { "Namespaced" } else { "Cluster" }.into());
    out.insert("singularResource".into(), text(entry, "/singularName").into());
    out.insert("verbs".into(), entry["verbs"].clone());
    for name in ["shortNames", "categories"] {
        if let Some(words) = entry.get(name).filter(|words| words.is_array()) {
            out.insert(name.into(), words.clone());
        }
    }
    Value::Object(out)
}

fn kind(entry: &Value) -> Value {
    json!({ "group": text(entry, "/group"), "version": text(entry, "/version"), "kind": text(entry, "/kind") })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subresources_stand_in_their_resource() {
        let entry = |name: &str, kind: &str| json!({ "name": name, "singularName": "", "namespaced": true, "kind": kind, "verbs": ["get"] });
        let mut flunders = entry("flunders", "Flunder");
        flunders["shortNames"] = json!(["fl"]);
        let list = json!({ "resources": [entry("flunders/status", "Flunder"), flunders, entry("lost/scale", "Scale")] });
        let own = |kind: &str| json!({ "group": "", "version": "", "kind": kind });
        let below =
            |name: &str, kind| json!([{ "subresource": name, "responseKind": own(kind), "verbs": ["get"] }]);
        assert_eq!(
            resources(&list),
            json!([
                {
                    "resource": "flunders", "responseKind": own("Flunder"), "scope": "Namespaced",
                    "singularResource": "", "verbs": ["get"], "shortNames": ["fl"],
                    "subresources": below("status", "Flunder"),
                },
                {
                    "resource": "lost", "responseKind": own(""), "scope": "Namespaced", "singularResource": "",
                    "verbs": [], "subresources": below("scale", "Scale"),
                },
            ])
        );
    }
}
