//! The versions of a definition: names, the one that is stored, and the parts of each.
//!
//! What all versions have in common the stock server judges once, as if it stood in the spec itself, and names so in its
//! complaints: a definition with one version is wrong in `spec.validation`, not in `spec.versions[0].schema`.

use std::collections::BTreeSet;

use balsa_machinery::names::dns_label_1035;
use balsa_schema::error::FieldError;
use serde_json::Value;

use super::schema_words::{self, Words};
use super::{Errors, conversion, expressions, is_established, names, parts, selectable};
use crate::custom::schema::{
    DefaultChecks, default_errors, new_structural_errors, schemas_below, structural_errors,
};
use crate::walk::{flag, items, text};

/// What the stored definition got wrong, and the new one may get wrong, too.
#[derive(Default)]
pub(super) struct Leniency {
    pub(super) ca_bundle: bool,
    /// All patterns of its schemas, which need not be in Go's syntax.
    patterns: BTreeSet<String>,
    pub(super) review_versions: bool,
    /// Versions that keep more selectable fields than are allowed.
    selectable: BTreeSet<String>,
    no_schema: bool,
    words: Words,
    not_structural: bool,
    unpruned_defaults: bool,
    /// A default breaks a CEL rule.
    broken_defaults: bool,
    /// Versions whose schema is the stored one.
    unchanged: BTreeSet<String>,
}

fn patterns(schema: &Value) -> Vec<String> {
    let own = schema["pattern"].as_str().map(str::to_owned);
    own.into_iter().chain(schemas_below(schema).flat_map(patterns)).collect()
}

impl Leniency {
    pub(super) fn of(new: &Value, old: Option<&Value>) -> Leniency {
        let Some(old) = old else { return Leniency { ca_bundle: true, ..Leniency::default() } };
        let versions = items(old, "/spec/versions");
        let schemas = || versions.iter().filter_map(schema_of);
        let any = |is_wrong: fn(&Value) -> bool| schemas().any(|schema| schema_words::any(schema, is_wrong));
        let client = old.pointer("/spec/conversion/webhook/clientConfig");
        let reviews = items(old, "/spec/conversion/webhook/conversionReviewVersions");
        let known = |review: &Value| conversion::REVIEWS.iter().any(|known| review == known);
        let new_versions = items(new, "/spec/versions");
        let keeps_fields = |version: &&Value| {
            let fields = items(version, "/selectableFields");
            let same = |new: &Value| {
                text(new, "/name") == text(version, "/name") && items(new, "/selectableFields") == fields
            };
            fields.len() > 8 && new_versions.iter().any(same)
        };
        let is_unchanged = |new: &&Value| {
            let same =
                |old: &Value| text(old, "/name") == text(new, "/name") && schema_of(old) == schema_of(new);
            versions.iter().any(same)
        };
        let not_structural = schemas().any(|schema| !structural_errors(schema, "").is_empty());
        let all = DefaultChecks { pruned: true, rules: true };
        let of_defaults: Errors = schemas()
            .filter(|_| !not_structural)
            .flat_map(|schema| default_errors(schema, "", all))
            .collect();
        let is_unknown = |error: &FieldError| error.detail == "must not have unknown fields";
        Leniency {
            ca_bundle: !is_established(old) || client.is_some_and(|client| !conversion::is_ca_bundle(client)),
            review_versions: !reviews.is_empty() && !reviews.iter().any(known),
            selectable: versions
                .iter()
                .filter(keeps_fields)
                .map(|one| text(one, "/name").to_owned())
                .collect(),
            no_schema: versions.iter().any(|version| schema_of(version).is_none()),
            words: Words {
                wrong_types: any(schema_words::has_wrong_type),
                open_sets: any(schema_words::is_open_set),
                loose_keys: any(schema_words::has_loose_keys),
            },
            not_structural,
            patterns: schemas().flat_map(patterns).collect(),
            unchanged: new_versions
                .iter()
                .filter(is_unchanged)
                .map(|one| text(one, "/name").to_owned())
                .collect(),
            unpruned_defaults: of_defaults.iter().any(is_unknown),
            broken_defaults: !of_defaults.iter().all(is_unknown),
        }
    }
}

fn schema_of(version: &Value) -> Option<&Value> {
    version.pointer("/schema/openAPIV3Schema").filter(|schema| schema.is_object())
}

/// A part that is the same in all versions.
fn common<'v>(versions: &'v [Value], name: &str) -> Option<&'v Value> {
    let first = versions.first()?.get(name);
    versions.iter().all(|version| version.get(name) == first).then_some(first.unwrap_or(&Value::Null))
}

pub(super) fn validate(spec: &Value, leniency: &Leniency, errors: &mut Errors) {
    let versions = items(spec, "/versions");
    for (at, version) in versions.iter().enumerate() {
        if schema_of(version).is_none() && !leniency.no_schema {
            errors.push(FieldError::required(format!("spec.versions[{at}].schema.openAPIV3Schema"), ""));
        }
    }
    for (at, version) in versions.iter().enumerate() {
        let path = format!("spec.versions[{at}]");
        let name = text(version, "/name");
        let complaints = dns_label_1035(name);
        if !complaints.is_empty() {
            errors.push(FieldError::invalid(format!("{path}.name"), name, complaints.join(",")));
        }
        deprecation(version, &path, errors);
        let has_status = version.pointer("/subresources/status").is_some();
        let own = |part: &str| if common(versions, part).is_none() { version.get(part) } else { None };
        let schema = own("schema").map(|schema| (schema, "schema"));
        let part = Parts { version, name, path: &path, leniency };
        part.validate(schema, has_status, own, errors);
    }
    let names_seen: BTreeSet<&str> = versions.iter().map(|version| text(version, "/name")).collect();
    if names_seen.len() < versions.len() {
        let detail = "must contain unique version names";
        errors.push(FieldError::invalid("spec.versions", Value::from(versions), detail));
    }
    if versions.iter().filter(|version| flag(version, "/storage")).count() != 1 {
        let detail = "must have exactly one version marked as storage version";
        errors.push(FieldError::invalid("spec.versions", Value::from(versions), detail));
    }
    // The older form of a definition names its first version once more.
    if let Some(name) = versions.first().map(|version| text(version, "/name")) {
        let complaints = if name.is_empty() { Vec::new() } else { dns_label_1035(name) };
        if !complaints.is_empty() {
            errors.push(FieldError::invalid("spec.version", name, complaints.join(",")));
        }
    }
    names::required(&spec["names"], errors);
    names::words(&spec["names"], "spec.names", errors);
    let Some(first) = versions.first() else { return };
    let has_status = versions.iter().any(|version| version.pointer("/subresources/status").is_some());
    let shared = |part: &str| common(versions, part).filter(|part| !part.is_null());
    let schema = shared("schema").map(|schema| (schema, "validation"));
    let part = Parts { version: first, name: "", path: "spec", leniency };
    part.validate(schema, has_status, shared, errors);
}

fn deprecation(version: &Value, path: &str, errors: &mut Errors) {
    const MOST_BYTES: usize = 256;
    let Some(warning) = version.get("deprecationWarning").and_then(Value::as_str) else { return };
    let mut complaints = Vec::new();
    if !flag(version, "/deprecated") {
        complaints.push("can only be set for deprecated versions".to_owned());
    } else {
        if warning.len() > MOST_BYTES {
            complaints.push(format!("must be <= {MOST_BYTES} characters long"));
        }
        if warning.is_empty() {
            complaints.push("must not be an empty string".to_owned());
        }
        let unprintable = |char: char| char.is_control() || (char.is_whitespace() && char != ' ');
        if let Some(at) = warning.find(unprintable) {
            complaints.push(format!(
                "must only contain printable UTF-8 characters; non-printable character found at index {at}"
            ));
        }
    }
    let path = format!("{path}.deprecationWarning");
    errors.extend(complaints.into_iter().map(|why| FieldError::invalid(&path, warning, why)));
}

/// Where parts stand: in one version, or in all of them.
struct Parts<'a> {
    version: &'a Value,
    name: &'a str,
    path: &'a str,
    leniency: &'a Leniency,
}

impl Parts<'_> {
    fn validate<'v>(
        &self,
        schema: Option<(&Value, &str)>,
        has_status: bool,
        part: impl Fn(&str) -> Option<&'v Value>,
        errors: &mut Errors,
    ) {
        if let Some((validation, word)) = schema
            && let Some(schema) = validation.get("openAPIV3Schema").filter(|schema| schema.is_object())
        {
            self.schema(schema, &format!("{}.{word}.openAPIV3Schema", self.path), has_status, errors);
        }
        if let Some(subresources) = part("subresources") {
            parts::subresources(subresources, &format!("{}.subresources", self.path), errors);
        }
        let columns = part("additionalPrinterColumns").and_then(Value::as_array);
        for (at, column) in columns.into_iter().flatten().enumerate() {
            parts::column(column, &format!("{}.additionalPrinterColumns[{at}]", self.path), errors);
        }
        let fields = part("selectableFields").and_then(Value::as_array).filter(|fields| !fields.is_empty());
        let Some(fields) = fields else { return };
        let path = format!("{}.selectableFields", self.path);
        let Some(schema) = schema_of(self.version) else {
            return errors.push(FieldError::invalid(
                path,
                "",
                "may only be set when validations.schema is included",
            ));
        };
        let name = if self.name.is_empty() { text(self.version, "/name") } else { self.name };
        selectable::validate(fields, schema, &path, self.leniency.selectable.contains(name), errors);
    }

    fn schema(&self, schema: &Value, path: &str, has_status: bool, errors: &mut Errors) {
        let before = errors.len();
        if has_status {
            schema_words::root_with_status(schema, path, errors);
        }
        if flag(schema, "/nullable") {
            let at = format!("{path}.nullable");
            errors.push(FieldError::forbidden(at, "nullable cannot be true at the root"));
        }
        // A schema that cannot be read is told about below, unless a complaint about its words says why.
        let unreadable = crate::custom::schema::unreadable(schema);
        let mut is_sound = false;
        if unreadable.is_none() && !self.leniency.not_structural {
            let mut faults = new_structural_errors(schema, path, &self.leniency.patterns);
            if faults.is_empty() {
                let (pruned, rules) = (!self.leniency.unpruned_defaults, !self.leniency.broken_defaults);
                faults = default_errors(schema, path, DefaultChecks { pruned, rules });
            }
            is_sound = faults.is_empty();
            errors.extend(faults);
        }
        let words = errors.len();
        schema_words::validate(schema, path, &self.leniency.words, errors);
        if is_sound {
            let is_unchanged = self.leniency.unchanged.contains(text(self.version, "/name"));
            let known = expressions::Known { errors: &errors[words..], is_unchanged };
            let complaints = expressions::complaints(schema, path, &known);
            errors.extend(complaints);
        }
        if let Some(why) = unreadable.filter(|_| errors.len() == before) {
            errors.push(FieldError::invalid(path, "", why));
        }
    }
}
