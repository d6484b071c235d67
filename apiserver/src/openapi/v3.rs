//! One group version in OpenAPI 3.0.

use std::sync::Arc;

use balsa_kinds::custom::publish;
use balsa_kinds::kinds::Kind;
use serde_json::{Map, Value, json};

use super::definitions::{Dialect, definitions};
use super::operations::{self, Content, Operation, Path};
use super::{API_LEVEL, base_path, custom_schemas, render};

const JSON: &[&str] = &["application/json", "application/yaml"];
const WATCHABLE: &[&str] = &["application/json", "application/json;stream=watch", "application/yaml"];

/// `kinds` are those of the group version.
pub(super) fn document(group: &str, version: &str, kinds: &[Arc<Kind>]) -> Value {
    let paths: Vec<Path> = kinds.iter().flat_map(|kind| operations::paths(kind)).collect();
    let named: Vec<String> =
        paths.iter().flat_map(|path| &path.operations).filter_map(definition_of).collect();
    let mut schemas = definitions(Dialect::V3, |kind| {
        let is_served = kind.group == group && kind.version == version;
        is_served || named.iter().any(|name| name == kind.definition)
    });
    schemas.extend(custom_schemas(kinds, publish::OpenApi::V3));
    let base = format!("/{}/", base_path(group, version));
    let mut rendered: Map<String, Value> = paths
        .into_iter()
        .map(|entry| (entry.path.clone(), render::path(Dialect::V3, &entry, operation)))
        .collect();
    rendered.insert(base, resources(group, version));
    json!({
        "openapi": "3.0.0",
        "info": { "title": "Kubernetes", "version": API_LEVEL },
        "paths": rendered,
        "components": { "schemas": schemas, "securitySchemes": render::security_schemes() },
    })
}

fn definition_of(operation: &Operation) -> Option<String> {
    match &operation.answer {
        Content::Definition(name) => Some(name.clone()),
        Content::Text => operation.body.as_ref().map(|body| body.definition.clone()),
    }
}

fn operation(operation: &Operation) -> Value {
    let mut rendered = render::operation(Dialect::V3, operation, &json!({ "content": answer(operation) }));
    if let Some(body) = &operation.body {
        let mut request = json!({ "content": content(body.media_types, &reference(&body.definition)) });
        if body.required {
            request["required"] = true.into();
        }
        rendered["requestBody"] = request;
    }
    rendered
}

fn answer(operation: &Operation) -> Value {
    match &operation.answer {
        Content::Definition(name) if operation.action == "list" => content(WATCHABLE, &reference(name)),
        Content::Definition(name) => content(JSON, &reference(name)),
        Content::Text => content(&["*/*"], &json!({ "type": "string" })),
    }
}

fn content(media: &[&str], schema: &Value) -> Value {
    media.iter().map(|media| ((*media).to_owned(), json!({ "schema": schema }))).collect::<Map<_, _>>().into()
}

fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

/// The group version's own path: its list of resources.
fn resources(group: &str, version: &str) -> Value {
    let list = reference("io.k8s.apimachinery.pkg.apis.meta.v1.APIResourceList");
    json!({
        "get": {
            "description": "get available resources",
            "operationId": format!("getResources {group}/{version}").replace(' ', "").replace(['/', '.'], "_"),
            "responses": {
                "200": { "description": "OK", "content": content(JSON, &list) },
                "401": { "description": "Unauthorized" },
            },
        },
    })
}
