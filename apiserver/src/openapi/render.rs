//! Renders the parts of a document that Swagger 2.0 and OpenAPI 3.0 have in common.

use serde_json::{Value, json};

use super::definitions::Dialect;
use super::operations::{Operation, Path};
use super::parameters::{PRETTY, Parameter};

pub(super) fn security_schemes() -> Value {
    json!({
        "BearerToken": {
            "type": "apiKey",
            "description": "Bearer Token authentication",
            "name": "authorization",
            "in": "header",
        },
    })
}

pub(super) fn path(dialect: Dialect, entry: &Path, operation: fn(&Operation) -> Value) -> Value {
    let mut all: Vec<Value> = entry.parameters.iter().map(|one| parameter(dialect, one, "path")).collect();
    all.push(parameter(dialect, &PRETTY, "query"));
    let mut rendered = json!({ "parameters": all });
    for one in &entry.operations {
        rendered[one.method] = operation(one);
        // Go omits an empty list, so a document that has one changes when it is read and written again.
        if let Some(members) = rendered[one.method].as_object_mut() {
            members.retain(|_, value| !value.as_array().is_some_and(Vec::is_empty));
        }
    }
    rendered
}

/// Leaves out the request body. `success` is the response for each code of success, without its description.
pub(super) fn operation(dialect: Dialect, operation: &Operation, success: &Value) -> Value {
    let query: Vec<Value> = operation.query.iter().map(|one| parameter(dialect, one, "query")).collect();
    let mut responses = json!({ "401": { "description": "Unauthorized" } });
    for (code, text) in operation.success {
        responses[code] = success.clone();
        responses[code]["description"] = json!(text);
    }
    json!({
        "tags": [operation.tag],
        "description": operation.description,
        "operationId": operation.id,
        "parameters": query,
        "responses": responses,
        "x-kubernetes-action": operation.action,
        "x-kubernetes-group-version-kind": {
            "group": operation.group,
            "kind": operation.kind,
            "version": operation.version,
        },
    })
}

fn parameter(dialect: Dialect, parameter: &Parameter, place: &str) -> Value {
    let mut rendered = json!({ "name": parameter.name, "in": place, "description": parameter.description });
    let schema = if dialect == Dialect::V3 { &mut rendered["schema"] } else { &mut rendered };
    schema["type"] = json!(parameter.kind);
    schema["uniqueItems"] = true.into();
    if place == "path" {
        rendered["required"] = true.into();
    }
    rendered
}
