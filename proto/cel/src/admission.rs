//! Declares the variables of admission policies and match conditions.
//! The API server evaluates with them, and a controller checks types.

use std::sync::{Arc, LazyLock};

use serde_json::json;

use super::shape::UNTYPED;
use super::{Environment, Shape, Type, Variable};

/// The type of `request`.
pub static REQUEST: LazyLock<Arc<Shape>> = LazyLock::new(|| {
    let text = json!({"type": "string"});
    let words = |names: &[&str]| json!({"type": "object", "properties": names.iter().map(|name| ((*name).to_owned(), text.clone())).collect::<serde_json::Map<_, _>>()});
    let texts = json!({"type": "array", "items": text});
    let (kind, resource) = (words(&["group", "version", "kind"]), words(&["group", "version", "resource"]));
    let user = json!({"type": "object", "properties": {
        "username": text, "uid": text, "groups": texts, "extra": {"type": "object", "additionalProperties": texts},
    }});
    Shape::declared(
        &json!({"type": "object", "properties": {
            "kind": kind, "resource": resource, "subResource": text, "requestKind": kind, "requestResource": resource,
            "requestSubResource": text, "name": text, "namespace": text, "operation": text, "userInfo": user,
            "dryRun": {"type": "boolean"}, "options": {UNTYPED: true},
        }}),
        "kubernetes.AdmissionRequest",
    )
});

/// The type of `namespaceObject`.
pub static NAMESPACE: LazyLock<Arc<Shape>> = LazyLock::new(|| {
    let (text, time) = (json!({"type": "string"}), json!({"type": "string", "format": "date-time"}));
    let (texts, labels) =
        (json!({"type": "array", "items": text}), json!({"type": "object", "additionalProperties": text}));
    let condition = json!({"type": "object", "properties": {"status": text, "type": text, "lastTransitionTime": time, "message": text, "reason": text}});
    Shape::declared(
        &json!({"type": "object", "nullable": true, "properties": {
            "metadata": {"type": "object", "properties": {
                "name": text, "generateName": text, "namespace": text, "labels": labels, "annotations": labels, "UID": text,
                "creationTimestamp": time, "deletionGracePeriodSeconds": {"type": "integer"}, "deletionTimestamp": time,
                "generation": {"type": "integer"}, "resourceVersion": text, "finalizers": texts,
            }},
            "spec": {"type": "object", "properties": {"finalizers": texts}},
            "status": {"type": "object", "properties": {"conditions": {"type": "array", "items": condition}, "phase": text}},
        }}),
        "kubernetes.Namespace",
    )
});

/// Declares the variables of policies and match conditions. `params` is there if the policy has a kind for it.
pub fn environment(has_params: bool, has_authorizer: bool) -> Environment {
    let mut environment = Environment::new()
        .with_dyn("object")
        .with_dyn("oldObject")
        .with("namespaceObject", Variable::Shaped(NAMESPACE.clone()))
        .with("request", Variable::Shaped(REQUEST.clone()));
    if has_params {
        environment = environment.with_dyn("params");
    }
    if has_authorizer {
        let of = |name| Variable::Typed(Type::Opaque(name));
        environment = environment
            .with("authorizer", of("kubernetes.authorization.Authorizer"))
            .with("authorizer.requestResource", of("kubernetes.authorization.ResourceCheck"));
    }
    environment
}
