//! The words of a schema: which may be used, and with which others.
//!
//! Structure is judged elsewhere ([`crate::custom::schema`]); both may complain about the same word.

use std::collections::BTreeSet;

use balsa_cel::field_path::follow;
use balsa_schema::error::FieldError;
use serde_json::Value;

use super::Errors;
use crate::custom::schema::schemas_below;
use crate::walk::{entries, flag, items, join, text};

const TYPES: &[&str] = &["array", "boolean", "integer", "number", "object", "string"];
const REASONS: &[&str] =
    &["FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired"];

/// Errors about the keys of one list that are reported.
const SHOWN_KEY_ERRORS: usize = 8;

/// Faults that the stored definition has.
#[derive(Default)]
pub(super) struct Words {
    pub(super) wrong_types: bool,
    pub(super) open_sets: bool,
    pub(super) loose_keys: bool,
}

/// Whether this schema or any below is so.
pub(super) fn any(schema: &Value, is: fn(&Value) -> bool) -> bool {
    is(schema) || schemas_below(schema).any(|schema| any(schema, is))
}

pub(super) fn has_wrong_type(schema: &Value) -> bool {
    !matches!(text(schema, "/type"), "") && !TYPES.contains(&text(schema, "/type"))
}

/// A set whose elements may be merged: nothing could tell them apart.
pub(super) fn is_open_set(schema: &Value) -> bool {
    let mut errors = Vec::new();
    if text(schema, "/x-kubernetes-list-type") == "set" {
        set_elements(schema, "", &mut errors);
    }
    !errors.is_empty()
}

pub(super) fn has_loose_keys(schema: &Value) -> bool {
    let mut errors = Vec::new();
    keys_are_there(schema, "", &mut errors);
    !errors.is_empty()
}

/// With a status subresource the status is judged by its own part of the schema, so the root must say little.
pub(super) fn root_with_status(schema: &Value, path: &str, errors: &mut Errors) {
    const ALLOWED: &str = "Description Type Format Title Maximum ExclusiveMaximum Minimum ExclusiveMinimum MaxLength \
         MinLength Pattern MaxItems MinItems UniqueItems MultipleOf Required Items Properties ExternalDocs Example \
         XPreserveUnknownFields XValidations";
    const REFUSED: &[&str] = &[
        "id",
        "$schema",
        "$ref",
        "default",
        "nullable",
        "maxProperties",
        "minProperties",
        "enum",
        "allOf",
        "oneOf",
        "anyOf",
        "not",
        "additionalProperties",
        "patternProperties",
        "dependencies",
        "additionalItems",
        "definitions",
        "x-kubernetes-embedded-resource",
        "x-kubernetes-int-or-string",
        "x-kubernetes-list-map-keys",
        "x-kubernetes-list-type",
        "x-kubernetes-map-type",
    ];
    let is_set = |word: &&str| match &schema[*word] {
        Value::Null => false,
        Value::Bool(false) => matches!(*word, "default" | "additionalProperties" | "additionalItems"),
        _ => true,
    };
    // Only the first fault is reported, and three keywords come before the type.
    let kind = text(schema, "/type");
    if !matches!(kind, "" | "object") && !REFUSED[..3].iter().any(is_set) {
        let detail = "only \"object\" is allowed as the type at the root of the schema if the status subresource is enabled";
        errors.push(FieldError::invalid(format!("{path}.type"), kind, detail));
    } else if REFUSED.iter().any(is_set) {
        let detail = format!(
            "only [{ALLOWED}] fields are allowed at the root of the schema if the status subresource is enabled"
        );
        errors.push(FieldError::invalid(path, schema.clone(), detail));
    }
}

pub(super) fn validate(schema: &Value, path: &str, lenient: &Words, errors: &mut Errors) {
    let mut walk = Walk { lenient, errors };
    walk.visit(schema, path, Place { is_root: true, ..Place::default() });
}

#[derive(Clone, Copy, Default)]
struct Place {
    is_root: bool,
    /// Inside of `apiVersion`, `kind` or `metadata` of a resource.
    in_resource: bool,
    /// Why there may be no default here.
    no_default: Option<&'static str>,
}

struct Walk<'a> {
    lenient: &'a Words,
    errors: &'a mut Errors,
}

impl Walk<'_> {
    fn forbid(&mut self, path: &str, word: &str, detail: impl Into<String>) {
        self.errors.push(FieldError::forbidden(join(path, word), detail));
    }

    fn visit(&mut self, schema: &Value, path: &str, place: Place) {
        self.words(schema, path, place);
        self.below(schema, path, place);
        self.merging(schema, path);
        for (at, rule) in items(schema, "/x-kubernetes-validations").iter().enumerate() {
            rule_words(
                rule,
                schema,
                &format!("{}[{at}]", join(path, "x-kubernetes-validations")),
                self.errors,
            );
        }
    }

    fn words(&mut self, schema: &Value, path: &str, place: Place) {
        let kind = text(schema, "/type");
        if has_wrong_type(schema) && !self.lenient.wrong_types {
            self.errors.push(FieldError::not_supported(join(path, "type"), kind, TYPES));
        }
        if let (Some(why), Some(_)) = (place.no_default, schema.get("default")) {
            self.forbid(path, "default", format!("must not be set {why}"));
        }
        for (word, shown) in [
            ("id", "id"),
            ("additionalItems", "additionalItems"),
            ("patternProperties", "patternProperties"),
            ("definitions", "definitions"),
            ("dependencies", "dependencies"),
            ("$ref", "$ref"),
        ] {
            if schema.get(word).is_some_and(|value| !value.is_null()) {
                self.forbid(path, word, format!("{shown} is not supported"));
            }
        }
        if kind == "null" {
            self.forbid(path, "type", "type cannot be set to null, use nullable as an alternative");
        }
        if schema.get("items").is_some_and(Value::is_array) {
            self.forbid(path, "items", "items must be a schema object and not an array");
        }
        if place.in_resource && flag(schema, "/x-kubernetes-embedded-resource") {
            self.forbid(path, "x-kubernetes-embedded-resource", "must not be used inside of resource meta");
        }
        if flag(schema, "/uniqueItems") {
            let detail = "uniqueItems cannot be set to true since the runtime complexity becomes quadratic";
            self.forbid(path, "uniqueItems", detail);
        }
        if schema.get("x-kubernetes-preserve-unknown-fields") == Some(&Value::Bool(false)) {
            let at = join(path, "x-kubernetes-preserve-unknown-fields");
            self.errors.push(FieldError::invalid(at, false, "must be true or undefined"));
        }
    }

    fn below(&mut self, schema: &Value, path: &str, place: Place) {
        let inside = Place { is_root: false, ..place };
        if let Some(rest) = schema.get("additionalProperties").filter(|rest| !rest.is_null()) {
            if entries(schema, "/properties").next().is_some() && *rest != Value::Bool(true) {
                let detail = "additionalProperties and properties are mutual exclusive";
                self.forbid(path, "additionalProperties", detail);
            }
            let mut inside = inside;
            if place.in_resource {
                inside.no_default = Some("inside additionalProperties applying to object metadata");
            }
            self.visit(rest, &join(path, "additionalProperties"), inside);
        }
        for (name, field) in entries(schema, "/properties") {
            let mut inside = inside;
            if place.is_root || flag(schema, "/x-kubernetes-embedded-resource") {
                let why = match name.as_str() {
                    "apiVersion" => Some("in top-level apiVersion"),
                    "kind" => Some("in top-level kind"),
                    "metadata" => Some("in top-level metadata"),
                    _ => None,
                };
                inside.in_resource |= why.is_some();
                inside.no_default = inside.no_default.or(why.filter(|_| place.is_root));
            }
            self.visit(field, &format!("{}[{name}]", join(path, "properties")), inside);
        }
        if let Some(not) = schema.get("not") {
            self.visit(not, &join(path, "not"), inside);
        }
        for word in ["definitions", "dependencies"] {
            for (name, unsupported) in schema[word].as_object().into_iter().flatten() {
                self.visit(unsupported, &format!("{}[{name}]", join(path, word)), inside);
            }
        }
        for word in ["allOf", "oneOf", "anyOf", "items"] {
            for (at, branch) in items(schema, &format!("/{word}")).iter().enumerate() {
                self.visit(branch, &format!("{}[{at}]", join(path, word)), inside);
            }
        }
        if let Some(each) = schema.get("items").filter(|each| each.is_object()) {
            self.visit(each, &join(path, "items"), inside);
        }
    }

    /// How lists and maps take part in server-side apply.
    fn merging(&mut self, schema: &Value, path: &str) {
        let kind = text(schema, "/type");
        for (word, wanted, known) in [
            ("x-kubernetes-map-type", "object", &["atomic", "granular"] as &[&str]),
            ("x-kubernetes-list-type", "array", &["atomic", "set", "map"]),
        ] {
            let Some(said) = schema.get(word).and_then(Value::as_str) else { continue };
            if kind != wanted {
                let detail = format!("must be {wanted} if {word} is specified");
                self.errors.push(match kind {
                    "" => FieldError::required(join(path, "type"), detail),
                    kind => FieldError::invalid(join(path, "type"), kind, detail),
                });
            } else if said == "set" && !self.lenient.open_sets {
                set_elements(schema, path, self.errors);
            }
            if !known.contains(&said) {
                self.errors.push(FieldError::not_supported(join(path, word), said, known));
            }
        }
        self.keys(schema, path);
        if !self.lenient.loose_keys {
            keys_are_there(schema, path, self.errors);
        }
    }

    fn keys(&mut self, schema: &Value, path: &str) {
        const KEYS: &str = "x-kubernetes-list-map-keys";
        let said = schema.get("x-kubernetes-list-type").and_then(Value::as_str);
        let keys = items(schema, "/x-kubernetes-list-map-keys");
        if !keys.is_empty() && said != Some("map") {
            let (at, detail) =
                (join(path, "x-kubernetes-list-type"), format!("must be map if {KEYS} is non-empty"));
            self.errors.push(match said {
                None => FieldError::required(at, detail),
                Some(said) => FieldError::invalid(at, said, detail),
            });
        }
        if said != Some("map") {
            return;
        }
        if keys.is_empty() {
            let detail = "must not be empty if x-kubernetes-list-type is map";
            self.errors.push(FieldError::required(join(path, KEYS), detail));
        }
        if schema["items"].is_array() {
            let detail = "must only have a single schema if x-kubernetes-list-type is map";
            return self.errors.push(FieldError::invalid(
                join(path, "items"),
                schema["items"].clone(),
                detail,
            ));
        }
        let Some(each) = schema.get("items").filter(|each| each.is_object()) else {
            let detail = "must have a schema if x-kubernetes-list-type is map";
            return self.errors.push(FieldError::required(join(path, "items"), detail));
        };
        let kind = text(each, "/type");
        if kind != "object" {
            let detail = "must be object if parent array's x-kubernetes-list-type is map";
            return self.errors.push(FieldError::invalid(join(path, "items.type"), kind, detail));
        }
        let mut seen = BTreeSet::new();
        // Each error quotes all keys.
        let most_errors = self.errors.len() + SHOWN_KEY_ERRORS;
        for key in keys.iter().filter_map(Value::as_str) {
            if self.errors.len() >= most_errors {
                break;
            }
            let mut refuse = |detail: &str| {
                self.errors.push(FieldError::invalid(join(path, KEYS), Value::from(keys), detail));
            };
            match each["properties"].get(key) {
                None => refuse("entries must all be names of item properties"),
                Some(field) if matches!(text(field, "/type"), "array" | "object") => {
                    let at = format!("{}[{key}].type", join(path, "items.properties"));
                    let detail = "must be a scalar type if parent array's x-kubernetes-list-type is map";
                    self.errors.push(FieldError::invalid(at, kind, detail));
                }
                Some(_) => {}
            }
            if !seen.insert(key) {
                let detail = "must not contain duplicate entries";
                self.errors.push(FieldError::invalid(join(path, KEYS), Value::from(keys), detail));
            }
        }
    }
}

fn set_elements(schema: &Value, path: &str, errors: &mut Errors) {
    let each = &schema["items"];
    let word = match text(each, "/type") {
        "array" if each["x-kubernetes-list-type"].as_str().is_some_and(|kind| kind != "atomic") => {
            "x-kubernetes-list-type"
        }
        "object" if text(each, "/x-kubernetes-map-type") != "atomic" => "x-kubernetes-map-type",
        _ => return,
    };
    let said = each.get("x-kubernetes-list-type").cloned().unwrap_or(Value::Null);
    let detail = "must be atomic as item of a list with x-kubernetes-list-type=set";
    errors.push(FieldError::invalid(format!("{}.{word}", join(path, "items")), said, detail));
}

/// Elements, and the keys that tell them apart, are never null; and every element has its keys.
fn keys_are_there(schema: &Value, path: &str, errors: &mut Errors) {
    let (said, each) = (text(schema, "/x-kubernetes-list-type"), &schema["items"]);
    if !matches!(said, "set" | "map") || !each.is_object() {
        return;
    }
    if flag(each, "/nullable") {
        let detail = format!("cannot be nullable when x-kubernetes-list-type is {said}");
        errors.push(FieldError::forbidden(join(path, "items.nullable"), detail));
    }
    if said == "set" {
        return;
    }
    let required: BTreeSet<&str> = items(each, "/required").iter().filter_map(Value::as_str).collect();
    for key in items(schema, "/x-kubernetes-list-map-keys").iter().filter_map(Value::as_str) {
        let Some(field) = each["properties"].get(key) else { continue };
        let at = format!("{}[{key}]", join(path, "items.properties"));
        if !required.contains(key) && field.get("default").is_none() {
            let detail = "this property is in x-kubernetes-list-map-keys, so it must have a default or be a required property";
            errors.push(FieldError::required(format!("{at}.default"), detail));
        }
        if flag(field, "/nullable") {
            let detail = "this property is in x-kubernetes-list-map-keys, so it cannot be nullable";
            errors.push(FieldError::forbidden(format!("{at}.nullable"), detail));
        }
    }
}

/// Everything about a CEL rule but its expressions.
fn rule_words(rule: &Value, schema: &Value, path: &str, errors: &mut Errors) {
    let word = |name: &str| text(rule, &format!("/{name}"));
    let has_lines = |text: &str| text.contains(['\n', '\r']);
    let (expression, message) = (word("rule").trim(), word("message"));
    let mut refuse = |name: &str, detail: &str| {
        errors.push(FieldError::invalid(format!("{path}.{name}"), word(name), detail));
    };
    if !expression.is_empty() && !message.is_empty() && message.trim().is_empty() {
        refuse("message", "must be non-empty if specified");
    } else if !expression.is_empty() && has_lines(message.trim()) {
        refuse("message", "must not contain line breaks");
    }
    let field_path = word("fieldPath");
    if !field_path.is_empty() && field_path.trim().is_empty() {
        refuse("fieldPath", "must be non-empty if specified");
    }
    if has_lines(field_path) {
        refuse("fieldPath", "must not contain line breaks");
    }
    if follow(field_path, schema, true).is_err() {
        refuse("fieldPath", "must be a valid path");
    }
    if expression.is_empty() {
        errors.push(FieldError::required(format!("{path}.rule"), "rule is not specified"));
    } else if has_lines(expression) && message.trim().is_empty() {
        let detail = "message must be specified if rule contains line breaks";
        errors.push(FieldError::required(format!("{path}.message"), detail));
    }
    if !word("messageExpression").is_empty() && word("messageExpression").trim().is_empty() {
        let detail = "messageExpression must be non-empty if specified";
        errors.push(FieldError::required(format!("{path}.messageExpression"), detail));
    }
    if let Some(reason) =
        rule.get("reason").and_then(Value::as_str).filter(|reason| !REASONS.contains(reason))
    {
        errors.push(FieldError::not_supported(format!("{path}.reason"), reason, REASONS));
    }
}
