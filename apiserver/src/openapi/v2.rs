//! The built-in API in Swagger 2.0, for clients that do not know v3 and for kubectl's fallback.

use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use serde_json::{Map, Value, json};

use super::definitions::{Dialect, definitions};
use super::operations::{self, Content, Operation};
use super::{API_LEVEL, render};

const PRODUCED: &[&str] = &["application/json", "application/yaml"];
const WATCHED: &[&str] = &["application/json", "application/yaml", "application/json;stream=watch"];

pub(super) fn paths(kinds: &[Arc<Kind>]) -> Map<String, Value> {
    let paths = kinds.iter().flat_map(|kind| operations::paths(kind));
    paths.map(|entry| (entry.path.clone(), render::path(Dialect::V2, &entry, operation))).collect()
}

pub(super) fn document(built_in: &[Arc<Kind>]) -> Value {
    json!({
        "swagger": "2.0",
        "info": { "title": "Kubernetes", "version": API_LEVEL },
        "paths": paths(built_in),
        "definitions": definitions(Dialect::V2, |_| true),
        "securityDefinitions": render::security_schemes(),
        "security": [{ "BearerToken": [] }],
    })
}

fn operation(operation: &Operation) -> Value {
    let (produces, schema) = match &operation.answer {
        Content::Definition(name) if operation.action == "list" => (WATCHED, reference(name)),
        Content::Definition(name) => (PRODUCED, reference(name)),
        Content::Text => (["*/*"].as_slice(), json!({ "type": "string" })),
    };
    let mut rendered = render::operation(Dialect::V2, operation, &json!({ "schema": schema }));
    rendered["consumes"] =
        json!(operation.body.as_ref().map_or(operations::ANY_MEDIA, |body| body.media_types));
    rendered["produces"] = json!(produces);
    rendered["schemes"] = json!(["https"]);
    if let Some(body) = &operation.body {
        let mut parameter = json!({ "name": "body", "in": "body", "schema": reference(&body.definition) });
        if body.required {
            parameter["required"] = true.into();
        }
        rendered["parameters"].as_array_mut().expect("parameters are a list").push(parameter);
    }
    rendered
}

fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/definitions/{name}") })
}
