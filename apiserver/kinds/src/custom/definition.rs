//! CustomResourceDefinitions: defaults, validation and status.
//!
//! In: a definition as a JSON object (`apiextensions.k8s.io/v1`), decoded and in canonical form. Out: the same with defaults, the
//! complaints about it, or its status. On an update, what the stored definition already got wrong is not complained
//! about again.

mod approval;
mod conditions;
mod conversion;
mod expressions;
mod names;
mod parts;
mod schema_words;
mod selectable;
mod versions;

#[cfg(test)]
mod definition_test;

use std::collections::HashSet;

use balsa_cel::aside;
use balsa_schema::error::FieldError;
use serde_json::{Map, Value, json};

use super::schema::{self, unrecognized_formats};
use crate::walk::{child, flag, items, join, remove, set, set_absent, text};
use versions::Leniency;

pub use conditions::{TakenNames, is_established, status};
pub use conversion::REVIEWS;

type Errors = Vec<FieldError>;

/// Fills what the client left out. Idempotent.
pub fn default(definition: &mut Value) {
    let kind = text(definition, "/spec/names/kind").to_owned();
    let storage = storage_version(definition).map(str::to_owned);
    if let Some(spec) = definition.get_mut("spec").filter(|spec| spec.is_object()) {
        balsa_schema::drop_zero_fractions(spec);
        set_absent(spec, "conversion", json!({"strategy": "None"}));
        if let Some(service) = spec.pointer_mut("/conversion/webhook/clientConfig/service")
            && service.is_object()
        {
            set_absent(service, "port", 443);
        }
        if spec["conversion"]["webhook"].as_object().is_some_and(says_nothing) {
            remove(&mut spec["conversion"], "webhook");
        }
        if !kind.is_empty() {
            let names = child(spec, "names");
            set_absent(names, "singular", kind.to_lowercase());
            set_absent(names, "listKind", format!("{kind}List"));
        }
    }
    if let Some(storage) = storage
        && items(definition, "/status/storedVersions").is_empty()
    {
        set(child(definition, "status"), "storedVersions", json!([storage]));
    }
}

fn says_nothing(webhook: &Map<String, Value>) -> bool {
    webhook.values().all(|member| member.is_null() || member.as_array().is_some_and(Vec::is_empty))
}

/// The name of the version in which objects are stored.
pub fn storage_version(definition: &Value) -> Option<&str> {
    let versions = items(definition, "/spec/versions");
    versions.iter().find(|version| flag(version, "/storage")).map(|version| text(version, "/name"))
}

/// Complaints about a new definition; metadata other than the name is the business of all kinds.
pub fn validate(definition: &Value) -> Errors {
    aside(|| validate_with(definition, None))
}

/// `(new, old)`: complaints about a changed definition.
pub fn validate_update(new: &Value, old: &Value) -> Errors {
    aside(|| validate_with(new, Some(old)))
}

fn validate_with(definition: &Value, old: Option<&Value>) -> Errors {
    let mut errors = Vec::new();
    let spec = &definition["spec"];
    if old.is_none() {
        let name = format!("{}.{}", text(spec, "/names/plural"), text(spec, "/group"));
        require_name(definition, &name, "must be spec.names.plural+\".\"+spec.group", &mut errors);
    }
    let leniency = Leniency::of(definition, old);
    names::group(spec, &mut errors);
    names::scope(spec, &mut errors);
    versions::validate(spec, &leniency, &mut errors);
    conversion::validate(spec, &leniency, &mut errors);
    if let Some(old) = old {
        immutable(spec, &old["spec"], is_established(old), &mut errors);
    }
    names::words(&definition["status"]["acceptedNames"], "status.acceptedNames", &mut errors);
    stored_versions(definition, &mut errors);
    approval::validate(definition, old, &mut errors);
    if flag(spec, "/preserveUnknownFields")
        && !old.is_some_and(|old| flag(old, "/spec/preserveUnknownFields"))
    {
        let detail = "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead";
        errors.push(FieldError::invalid("spec.preserveUnknownFields", true, detail));
    }
    errors
}

/// For kinds whose name follows from their spec. Upstream applies the rule to `generateName` too.
pub(crate) fn require_name(object: &Value, wanted: &str, detail: &str, errors: &mut Errors) {
    for member in ["generateName", "name"] {
        if let Some(name) = object["metadata"][member].as_str().filter(|name| ![wanted, ""].contains(name)) {
            errors.push(FieldError::invalid(join("metadata", member), name, detail));
        }
    }
}

/// `(new, old)`: complaints about a write of the status alone.
pub fn validate_status(new: &Value, _old: &Value) -> Errors {
    let mut errors = Vec::new();
    names::words(&new["status"]["acceptedNames"], "status.acceptedNames", &mut errors);
    errors
}

/// Objects are stored under the group and the plural, and in the scope that they had.
fn immutable(spec: &Value, old: &Value, established: bool, errors: &mut Errors) {
    for (pointer, always) in
        [("/scope", false), ("/names/kind", false), ("/group", true), ("/names/plural", true)]
    {
        let (now, before) = (text(spec, pointer), text(old, pointer));
        if now != before && (always || established) {
            let path = format!("spec{}", pointer.replace('/', "."));
            errors.push(FieldError::invalid(path, now, "field is immutable"));
        }
    }
}

fn stored_versions(definition: &Value, errors: &mut Errors) {
    const PATH: &str = "status.storedVersions";
    let stored: Vec<&str> =
        items(definition, "/status/storedVersions").iter().filter_map(Value::as_str).collect();
    if stored.is_empty() {
        return errors.push(FieldError::invalid(PATH, json!([]), "must have at least one stored version"));
    }
    let versions = items(definition, "/spec/versions");
    let known: HashSet<&str> = versions.iter().map(|version| text(version, "/name")).collect();
    // Of two versions with one name, only the first counts as stored.
    let mut listed: HashSet<&str> = stored.iter().copied().collect();
    let is_unlisted = |version: &&Value| !listed.remove(text(version, "/name")) && flag(version, "/storage");
    if let Some(storage) = versions.iter().find(is_unlisted).map(|version| text(version, "/name")) {
        let detail = format!("must have the storage version {storage}");
        errors.push(FieldError::invalid(PATH, json!(stored), detail));
    }
    for (at, version) in stored.iter().enumerate().filter(|(_, version)| !known.contains(*version)) {
        let detail = format!(
            "missing from spec.versions; {version} was previously a storage version, and must remain in spec.versions \
             until a storage migration ensures no data remains persisted in {version} and removes {version} from \
             status.storedVersions"
        );
        errors.push(FieldError::invalid(format!("{PATH}[{at}]"), *version, detail));
    }
}

/// Adds the storage version to the versions that were ever stored: objects may still be in any of them.
pub fn note_stored_version(definition: &mut Value) {
    let Some(storage) = storage_version(definition).map(str::to_owned) else { return };
    let mut stored = items(definition, "/status/storedVersions").to_vec();
    if !stored.iter().any(|version| *version == *storage) {
        stored.push(storage.into());
        set(child(definition, "status"), "storedVersions", stored);
    }
}

/// What to tell the client that writes it: formats that nothing checks, unless the old definition has them, too.
pub fn warnings(definition: &Value, old: Option<&Value>) -> Vec<String> {
    fn formats(definition: &Value) -> impl Iterator<Item = &str> {
        let versions = items(definition, "/spec/versions").iter();
        versions
            .filter_map(|version| version.pointer("/schema/openAPIV3Schema"))
            .flat_map(unrecognized_formats)
    }
    let mut known: HashSet<&str> = old.into_iter().flat_map(formats).collect();
    let new = formats(definition).filter(|format| known.insert(format));
    new.map(|format| format!("unrecognized format {format:?}")).collect()
}

/// Why a version's schema is not structural, with paths from the definition's root.
fn structural_errors(definition: &Value) -> Errors {
    let versions = items(definition, "/spec/versions").iter().enumerate();
    let schemas = versions.filter_map(|(at, version)| {
        let path = join(&format!("spec.versions[{at}]"), "schema.openAPIV3Schema");
        Some((path, version.pointer("/schema/openAPIV3Schema")?))
    });
    schemas.flat_map(|(path, schema)| schema::structural_errors(schema, &path)).collect()
}
