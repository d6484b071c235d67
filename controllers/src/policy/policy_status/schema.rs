//! Turns the server's OpenAPI v3 schema of a kind into a CEL type.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use balsa_cel::Shape;
use balsa_client::Error;
use balsa_controller_runtime::reconcile::world::ask::Outside;
use serde_json::{Value, json};

use crate::limits::{SCHEMA_DEPTH, SCHEMA_NODES};

#[derive(PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub struct GroupVersionKind {
    pub group: String,
    pub version: String,
    pub kind: String,
}

/// Reads the document of each group and version once.
pub struct Schemas<'a> {
    outside: &'a dyn Outside,
    documents: HashMap<String, Value>,
}

impl<'a> Schemas<'a> {
    pub fn new(outside: &'a dyn Outside) -> Self {
        Self { outside, documents: HashMap::new() }
    }

    /// `None` if the server publishes no fields of the kind.
    pub async fn shape(&mut self, kind: &GroupVersionKind) -> Result<Option<Arc<Shape>>, Error> {
        let path = match kind.group.as_str() {
            "" => vec!["openapi", "v3", "api", &kind.version],
            group => vec!["openapi", "v3", "apis", group, &kind.version],
        };
        let name = path.join("/");
        if !self.documents.contains_key(&name) {
            let document = match self.outside.read(&path, &[]).await {
                Err(error) if error.code() == Some(404) => Value::Null,
                result => result?,
            };
            self.documents.insert(name.clone(), document);
        }
        Ok(shape_in(&self.documents[&name], kind))
    }
}

fn shape_in(document: &Value, kind: &GroupVersionKind) -> Option<Arc<Shape>> {
    let (schemas, wanted) = (&document["components"]["schemas"], json!(kind));
    let root = schemas.as_object()?.values().find(|schema| {
        schema["x-kubernetes-group-version-kind"].as_array().is_some_and(|kinds| kinds.contains(&wanted))
    })?;
    let mut resolver = Resolver { schemas, ancestors: Vec::new(), nodes_left: SCHEMA_NODES };
    let properties = resolver.resolve(root)["properties"].take();
    // Policies see fields under their JSON names, so `metadata.namespace` needs no escape.
    let schema = properties.is_object().then(|| json!({ "type": "object", "properties": properties }))?;
    Some(Shape::declared(&schema, &kind.kind))
}

/// Copies the parts of a schema that decide types, with every `$ref` replaced by its target.
struct Resolver<'a> {
    schemas: &'a Value,
    ancestors: Vec<&'a Value>,
    nodes_left: usize,
}

impl<'a> Resolver<'a> {
    fn resolve(&mut self, schema: &'a Value) -> Value {
        let reference = schema["$ref"].as_str().or(schema["allOf"][0]["$ref"].as_str());
        let schema =
            reference.map_or(schema, |name| &self.schemas[name.trim_start_matches("#/components/schemas/")]);
        let is_untyped = schema["type"].is_null() || schema["format"] == "int-or-string";
        let is_recursive = self.ancestors.iter().any(|ancestor| std::ptr::eq(*ancestor, schema));
        if is_untyped || is_recursive || self.nodes_left == 0 || self.ancestors.len() == SCHEMA_DEPTH {
            // CEL gives this schema the type `dyn`, which causes no warning.
            return json!({ "x-kubernetes-int-or-string": true });
        }
        self.nodes_left -= 1;
        self.ancestors.push(schema);
        let words = ["type", "format", "x-kubernetes-embedded-resource", "x-kubernetes-int-or-string"];
        let mut resolved: Value = words.into_iter().map(|word| (word, schema[word].clone())).collect();
        for word in ["items", "additionalProperties"].into_iter().filter(|word| schema[word].is_object()) {
            resolved[word] = self.resolve(&schema[word]);
        }
        for (name, property) in schema["properties"].as_object().into_iter().flatten() {
            resolved["properties"][name] = self.resolve(property);
        }
        self.ancestors.pop();
        resolved
    }
}

impl fmt::Display for GroupVersionKind {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}/{}, Kind={}", self.group, self.version, self.kind)
    }
}
