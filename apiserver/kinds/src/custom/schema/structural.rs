//! Whether a schema is structural: every field has one type, stated outside of `allOf`, `anyOf`, `oneOf` and `not`.
//!
//! Works on the schema as it was written, since the compiled form has no place for what is wrong.
//! Source: KEP-1693 of apiextensions (structural schemas); the texts are the stock ones.

use std::collections::BTreeSet;

use balsa_schema::error::FieldError;
use serde_json::{Value, json};

use super::compile::below;
use super::pattern;
use crate::walk::{entries, flag, items, join, text};

/// Where a schema stands.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Level {
    Root,
    Item,
    Field,
}

/// Words that no schema of a custom resource may use, in the order in which they are looked for.
const UNSUPPORTED: [(&str, &str); 7] = [
    ("id", "id"),
    ("$schema", "schema"),
    ("$ref", "$ref"),
    ("patternProperties", "patternProperties"),
    ("dependencies", "dependencies"),
    ("additionalItems", "additionalItems"),
    ("definitions", "definitions"),
];

/// Why the schema cannot even be read as a structural one.
pub(in crate::custom) fn unreadable(schema: &Value) -> Option<String> {
    let is_set = |word: &str| match schema.get(word) {
        None | Some(Value::Null) => false,
        Some(Value::String(text)) => !text.is_empty(),
        Some(Value::Object(members)) => !members.is_empty() || word == "additionalItems",
        Some(_) => true,
    };
    if let Some((_, word)) = UNSUPPORTED.into_iter().find(|(word, _)| is_set(word)) {
        return Some(format!("OpenAPIV3Schema '{word}' is not supported"));
    }
    if schema.get("x-kubernetes-preserve-unknown-fields") == Some(&Value::Bool(false)) {
        let word = "x-kubernetes-preserve-unknown-fields";
        return Some(format!("internal error: '{word}' must be true or undefined"));
    }
    if schema.get("items").is_some_and(Value::is_array) {
        return Some("OpenAPIV3Schema 'items' must be a schema, but is an array".to_owned());
    }
    below(schema).find_map(unreadable)
}

/// Every reason why a stored schema is not structural, ordered by text; none if it is.
pub(in crate::custom) fn complaints(schema: &Value, path: &str) -> Vec<FieldError> {
    checked(schema, path, &|_| true)
}

/// The same for a schema that is being written. Its patterns must be Go's, unless the stored definition has them already.
pub(in crate::custom) fn new_complaints(
    schema: &Value,
    path: &str,
    stored_patterns: &BTreeSet<String>,
) -> Vec<FieldError> {
    checked(schema, path, &|pattern| stored_patterns.contains(pattern))
}

fn checked(schema: &Value, path: &str, is_stored_pattern: &dyn Fn(&str) -> bool) -> Vec<FieldError> {
    if let Some(why) = unreadable(schema) {
        return vec![FieldError::invalid(path, "", why)];
    }
    let mut check = Check { errors: Vec::new(), is_stored_pattern };
    check.schema(schema, Level::Root, path);
    check.completeness(schema, Some(schema), path, path);
    let mut errors = check.errors;
    errors.sort_by_cached_key(ToString::to_string);
    errors
}

struct Check<'a> {
    errors: Vec<FieldError>,
    is_stored_pattern: &'a dyn Fn(&str) -> bool,
}

impl Check<'_> {
    fn invalid(&mut self, path: &str, word: &str, value: impl Into<Value>, detail: &str) {
        self.errors.push(FieldError::invalid(join(path, word), value, detail));
    }

    fn required(&mut self, path: &str, word: &str, detail: &str) {
        self.errors.push(FieldError::required(join(path, word), detail));
    }

    fn forbidden(&mut self, path: &str, word: &str, detail: &str) {
        self.errors.push(FieldError::forbidden(join(path, word), detail));
    }

    fn schema(&mut self, schema: &Value, level: Level, path: &str) {
        let kind = text(schema, "/type");
        let on = |word: &str| flag(schema, &format!("/x-kubernetes-{word}"));
        match schema.get("items") {
            None | Some(Value::Null) if kind == "array" => self.required(path, "items", "must be specified"),
            None | Some(Value::Null) => {}
            Some(each) => self.schema(each, Level::Item, &join(path, "items")),
        }
        for (name, field) in entries(schema, "/properties") {
            self.schema(field, Level::Field, &format!("{}[{name}]", join(path, "properties")));
        }
        let rest = schema.get("additionalProperties").filter(|rest| !rest.is_null());
        if let Some(rest) = rest {
            if level == Level::Root {
                self.forbidden(path, "additionalProperties", "must not be used at the root");
            }
            if rest.is_object() {
                self.schema(rest, Level::Field, &join(path, "additionalProperties"));
            }
        }
        let (int_or_string, preserve, embedded) =
            (on("int-or-string"), on("preserve-unknown-fields"), on("embedded-resource"));
        for (other, is_set) in [("preserve-unknown-fields", preserve), ("embedded-resource", embedded)] {
            if int_or_string && is_set {
                let detail = "must be false if x-kubernetes-int-or-string is true";
                self.invalid(path, &format!("x-kubernetes-{other}"), true, detail);
            }
        }
        let excused =
            Excused { any_of: is_int_or_string(schema), first_all_of: is_int_or_string(&schema["allOf"][0]) };
        self.values(schema, excused, path);
        if embedded && kind != "object" {
            let detail = "must be object if x-kubernetes-embedded-resource is true";
            self.wrong_type(path, kind, detail);
        } else if kind.is_empty() && !int_or_string && !preserve {
            let place = match level {
                Level::Root => "at the root",
                Level::Item => "for specified array items",
                Level::Field => "for specified object fields",
            };
            self.required(path, "type", &format!("must not be empty {place}"));
        }
        if embedded && rest.is_some() {
            let detail = "must not be used if x-kubernetes-embedded-resource is set";
            self.forbidden(path, "additionalProperties", detail);
        }
        if level == Level::Root && !matches!(kind, "" | "object") {
            self.invalid(path, "type", kind, "must be object at the root");
        }
        self.resource_members(schema, level, embedded, path);
        if embedded && !preserve && entries(schema, "/properties").next().is_none() {
            let detail = "must not be empty if x-kubernetes-embedded-resource is true without \
                          x-kubernetes-preserve-unknown-fields";
            self.required(path, "properties", detail);
        }
    }

    fn wrong_type(&mut self, path: &str, kind: &str, detail: &str) {
        match kind {
            "" => self.required(path, "type", detail),
            kind => self.invalid(path, "type", kind, detail),
        }
    }

    /// `kind`, `apiVersion` and `metadata` of a resource have the types that they always have.
    fn resource_members(&mut self, schema: &Value, level: Level, embedded: bool, path: &str) {
        let is_resource = level == Level::Root || embedded;
        for (word, wanted) in [("kind", "string"), ("apiVersion", "string"), ("metadata", "object")] {
            let Some(field) = schema["properties"].get(word) else { continue };
            let at = format!("{}[{word}]", join(path, "properties"));
            let kind = text(field, "/type");
            if is_resource && kind != wanted {
                self.invalid(&at, "type", kind, &format!("must be {wanted}"));
            }
            if word == "metadata" && level == Level::Root && !restricts_names_alone(field) {
                let detail = "must not specify anything other than name and generateName, but metadata is implicitly specified";
                self.errors.push(FieldError::forbidden(at, detail));
            }
        }
    }

    fn values(&mut self, schema: &Value, excused: Excused, path: &str) {
        let branches = |word: &str| {
            let all = items(schema, &format!("/{word}")).iter().enumerate();
            all.map(|(at, branch)| (format!("{}[{at}]", join(path, word)), branch)).collect::<Vec<_>>()
        };
        if !excused.any_of {
            branches("anyOf").iter().for_each(|(path, branch)| self.nested(branch, false, path));
        }
        for (at, (path, branch)) in branches("allOf").iter().enumerate() {
            self.nested(branch, excused.first_all_of && at == 0, path);
        }
        branches("oneOf").iter().for_each(|(path, branch)| self.nested(branch, false, path));
        if let Some(not) = schema.get("not").filter(|not| not.is_object()) {
            self.nested(not, false, &join(path, "not"));
        }
        let expression = text(schema, "/pattern");
        let is_stored = (self.is_stored_pattern)(expression);
        let complaint = if is_stored { pattern::stored_complaint } else { pattern::complaint };
        if let Some(why) = complaint(expression) {
            let detail = format!("must be a valid regular expression, but isn't: {why}");
            self.invalid(path, "pattern", expression, &detail);
        }
    }

    /// Inside of a combination only values may be restricted.
    fn nested(&mut self, schema: &Value, any_of_is_excused: bool, path: &str) {
        self.values(schema, Excused { any_of: any_of_is_excused, first_all_of: false }, path);
        if let Some(each) = schema.get("items").filter(|each| each.is_object()) {
            self.nested(each, false, &join(path, "items"));
        }
        for (name, field) in entries(schema, "/properties") {
            self.nested(field, false, &format!("{}[{name}]", join(path, "properties")));
        }
        for (word, must) in STRUCTURE {
            let is_set = match schema.get(word) {
                None | Some(Value::Null) => false,
                Some(Value::Bool(false)) => word == "default",
                Some(Value::String(text)) => !text.is_empty() || must == "undefined",
                Some(Value::Array(items)) => !items.is_empty(),
                Some(_) => true,
            };
            if is_set {
                self.forbidden(path, word, &format!("must be {must} to be structural"));
            }
        }
        if schema["properties"].get("metadata").is_some() {
            let at = format!("{}[metadata]", join(path, "properties"));
            self.errors.push(FieldError::forbidden(at, "must not be specified in a nested context"));
        }
    }

    /// What a combination speaks of must be declared outside of it.
    fn completeness(&mut self, values: &Value, schema: Option<&Value>, schema_path: &str, path: &str) {
        for word in ["allOf", "anyOf", "oneOf"] {
            for (at, branch) in items(values, &format!("/{word}")).iter().enumerate() {
                self.nested_completeness(branch, schema, schema_path, &format!("{}[{at}]", join(path, word)));
            }
        }
        if let Some(not) = values.get("not").filter(|not| not.is_object()) {
            self.nested_completeness(not, schema, schema_path, &join(path, "not"));
        }
    }

    fn nested_completeness(&mut self, values: &Value, schema: Option<&Value>, schema_path: &str, path: &str) {
        let Some(schema) = schema.filter(|schema| !schema.is_null()) else {
            let detail = format!("because it is defined in {path}");
            return self.errors.push(FieldError::required(schema_path, detail));
        };
        self.completeness(values, Some(schema), schema_path, path);
        if let Some(each) = values.get("items").filter(|each| each.is_object()) {
            let (schema_path, path) = (join(schema_path, "items"), join(path, "items"));
            self.nested_completeness(each, schema.get("items"), &schema_path, &path);
        }
        for (name, field) in entries(values, "/properties") {
            let below = |path: &str| format!("{}[{name}]", join(path, "properties"));
            let declared = schema["properties"].get(name);
            self.nested_completeness(field, declared, &below(schema_path), &below(path));
        }
    }
}

/// Words of structure, and what they must be inside of a combination.
const STRUCTURE: [(&str, &str); 13] = [
    ("type", "empty"),
    ("additionalProperties", "undefined"),
    ("default", "undefined"),
    ("title", "empty"),
    ("description", "empty"),
    ("nullable", "false"),
    ("x-kubernetes-preserve-unknown-fields", "false"),
    ("x-kubernetes-embedded-resource", "false"),
    ("x-kubernetes-int-or-string", "false"),
    ("x-kubernetes-list-map-keys", "empty"),
    ("x-kubernetes-list-type", "undefined"),
    ("x-kubernetes-map-type", "undefined"),
    ("x-kubernetes-validations", "empty"),
];

/// The two places where `anyOf` may name the types of an int-or-string.
#[derive(Clone, Copy)]
struct Excused {
    any_of: bool,
    first_all_of: bool,
}

pub(in crate::custom) fn is_int_or_string(schema: &Value) -> bool {
    schema["anyOf"] == json!([{"type": "integer"}, {"type": "string"}])
}

fn restricts_names_alone(metadata: &Value) -> bool {
    let others = |word: &String| !matches!(word.as_str(), "type" | "default" | "properties");
    let fields = entries(metadata, "/properties");
    metadata.as_object().is_some_and(|words| !words.keys().any(others))
        && fields.into_iter().all(|(name, _)| matches!(name.as_str(), "name" | "generateName"))
}
