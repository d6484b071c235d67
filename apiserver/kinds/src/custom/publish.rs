//! The published schemas of a custom kind and of its list, in either version of OpenAPI.
//!
//! In: the definition as it is stored, and one of its versions. Out: two definitions with the names under which operations refer
//! to them. What kubectl cannot cope with is left out of version 2, as in the stock server: combinations of schemas, and
//! everything below a value that may be null or hold unknown fields.

#[cfg(test)]
mod publish_test;

use serde_json::{Map, Value, json};

use super::schema::{is_int_or_string, schemas_below_mut, structural_errors};
use crate::walk::{flag, items, text};

/// Which document the schemas are for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenApi {
    V2,
    V3,
}

const META: &str = "io.k8s.apimachinery.pkg.apis.meta.v1";
const API_VERSION: &str = "APIVersion defines the versioned schema of this representation of an object.";
const KIND: &str = "Kind is the REST resource that this object represents.";

/// `com.example.v1.Widget`: the name of a definition.
pub fn definition_name(group: &str, version: &str, kind: &str) -> String {
    let group: Vec<&str> = group.rsplit('.').collect();
    format!("{}.{version}.{kind}", group.join("."))
}

/// The schemas of the kind and of its list, with their names.
pub fn schemas(definition: &Value, version: &Value, openapi: OpenApi) -> [(String, Value); 2] {
    let spec = &definition["spec"];
    let (group, kind, list_kind) =
        (text(spec, "/group"), text(spec, "/names/kind"), text(spec, "/names/listKind"));
    let version_name = text(version, "/name");
    let name = definition_name(group, version_name, kind);
    let mut own = object(version, openapi);
    let plural = text(spec, "/names/plural");
    let mut list = json!({
        "description": format!("{list_kind} is a list of {kind}"),
        "type": "object",
        "required": ["items"],
        "properties": {
            "apiVersion": {"type": "string", "description": API_VERSION},
            "kind": {"type": "string", "description": KIND},
            "items": {
                "type": "array",
                "description": format!("List of {plural}."),
                "items": reference(&name, None, openapi),
            },
            "metadata": reference(&format!("{META}.ListMeta"), Some("Standard list metadata."), openapi),
        },
    });
    let fields: Vec<Value> = items(version, "/selectableFields")
        .iter()
        .map(|field| json!({"fieldPath": text(field, "/jsonPath").trim_start_matches('.')}))
        .collect();
    for (schema, kind) in [(&mut own, kind), (&mut list, list_kind)] {
        schema["x-kubernetes-group-version-kind"] =
            json!([{"group": group, "version": version_name, "kind": kind}]);
        if !fields.is_empty() {
            schema["x-kubernetes-selectable-fields"] = fields.clone().into();
        }
    }
    [(name, own), (definition_name(group, version_name, list_kind), list)]
}

/// A reference beside other words is wrapped in version 3.
fn reference(name: &str, description: Option<&str>, openapi: OpenApi) -> Value {
    let mut reference = match openapi {
        OpenApi::V2 => json!({"$ref": format!("#/definitions/{name}")}),
        OpenApi::V3 => json!({"$ref": format!("#/components/schemas/{name}")}),
    };
    if let Some(description) = description {
        if openapi == OpenApi::V3 {
            reference = json!({"allOf": [reference]});
        }
        reference["description"] = description.into();
    }
    reference
}

fn object(version: &Value, openapi: OpenApi) -> Value {
    let schema = version.pointer("/schema/openAPIV3Schema").filter(|schema| schema.is_object());
    let schema = schema.filter(|schema| structural_errors(schema, "").is_empty());
    let Some(schema) = schema else { return json!({"type": "object"}) };
    // With any field in it, kubectl would refuse all others.
    if openapi == OpenApi::V2 && flag(schema, "/x-kubernetes-preserve-unknown-fields") {
        return json!({"type": "object"});
    }
    let mut schema = schema.clone();
    match openapi {
        OpenApi::V2 => simplify(&mut schema),
        OpenApi::V3 => spell_out(&mut schema),
    }
    embed(&mut schema, openapi);
    resource_fields(&mut schema, openapi);
    schema
}

/// `x-kubernetes-int-or-string` in the words of OpenAPI.
fn spell_out(schema: &mut Value) {
    if flag(schema, "/x-kubernetes-int-or-string")
        && !is_int_or_string(schema)
        && !is_int_or_string(&schema["allOf"][0])
    {
        let types = json!([{"type": "integer"}, {"type": "string"}]);
        if schema.get("anyOf").is_none() {
            schema["anyOf"] = types;
        } else {
            let mut all = vec![json!({"anyOf": types})];
            all.extend(items(schema, "/allOf").iter().cloned());
            schema["allOf"] = all.into();
        }
    }
    schemas_below_mut(schema).for_each(spell_out);
}

/// Leaves out what version 2 does not have or kubectl does not understand.
fn simplify(schema: &mut Value) {
    let is_nullable = |schema: &Value| flag(schema, "/nullable");
    let preserve = flag(schema, "/x-kubernetes-preserve-unknown-fields");
    let nullable = is_nullable(schema);
    let nullable_rest = schema.get("additionalProperties").is_some_and(is_nullable);
    let Some(words) = schema.as_object_mut() else { return };
    ["allOf", "anyOf", "oneOf", "not", "nullable", "default"].iter().for_each(|word| {
        words.remove(*word);
    });
    if nullable || preserve {
        words.remove("items");
        words.remove("properties");
    }
    let fields = words.get("properties").and_then(Value::as_object).into_iter().flatten();
    let nullable_fields: Vec<String> =
        fields.filter(|(_, field)| is_nullable(field)).map(|(name, _)| name.clone()).collect();
    let kind = words.get("type").and_then(Value::as_str).unwrap_or_default();
    let untyped =
        nullable || (kind == "array" && !words.contains_key("items")) || (preserve && kind == "object");
    if untyped {
        words.remove("type");
    }
    if let Some(Value::Array(required)) = words.get_mut("required") {
        required.retain(|name| !nullable_rest && !nullable_fields.iter().any(|field| name == field));
        if required.is_empty() {
            words.remove("required");
        }
    }
    schemas_below_mut(schema).for_each(simplify);
}

/// Embedded resources have a type and metadata, which their schema need not say.
fn embed(schema: &mut Value, openapi: OpenApi) {
    schemas_below_mut(schema).for_each(|schema| {
        embed(schema, openapi);
        let free = openapi == OpenApi::V2 && flag(schema, "/x-kubernetes-preserve-unknown-fields");
        if !flag(schema, "/x-kubernetes-embedded-resource") || free {
            return;
        }
        resource_fields(schema, openapi);
        let mut required = items(schema, "/required").to_vec();
        for word in ["kind", "apiVersion"] {
            if !required.iter().any(|name| name == word) {
                required.push(word.into());
            }
        }
        schema["required"] = required.into();
    });
}

fn resource_fields(schema: &mut Value, openapi: OpenApi) {
    let Some(words) = schema.as_object_mut() else { return };
    let fields = words.entry("properties").or_insert_with(|| Value::Object(Map::new()));
    fields["apiVersion"] = json!({"type": "string", "description": API_VERSION});
    fields["kind"] = json!({"type": "string", "description": KIND});
    fields["metadata"] =
        reference(&format!("{META}.ObjectMeta"), Some("Standard object's metadata."), openapi);
}
