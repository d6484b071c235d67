//! Group, scope and names of a definition.

use balsa_machinery::names;
use balsa_schema::error::FieldError;
use serde_json::Value;

use super::Errors;
use crate::custom::schema::kind_complaint;
use crate::walk::{items, join, text};

pub(super) fn group(spec: &Value, errors: &mut Errors) {
    let group = text(spec, "/group");
    let complaints = names::dns_subdomain(group);
    if group.is_empty() {
        errors.push(FieldError::required("spec.group", ""));
    } else if !complaints.is_empty() {
        errors.push(FieldError::invalid("spec.group", group, complaints.join(",")));
    } else if !group.contains('.') {
        let detail = "should be a domain with at least one dot";
        errors.push(FieldError::invalid("spec.group", group, detail));
    }
}

pub(super) fn scope(spec: &Value, errors: &mut Errors) {
    const SCOPES: &[&str] = &["Cluster", "Namespaced"];
    match text(spec, "/scope") {
        "" => errors.push(FieldError::required("spec.scope", "")),
        scope if SCOPES.contains(&scope) => {}
        other => errors.push(FieldError::not_supported("spec.scope", other, SCOPES)),
    }
}

/// Required in the spec; in the status they come with time.
pub(super) fn required(words: &Value, errors: &mut Errors) {
    for field in ["plural", "singular", "kind", "listKind"] {
        if text(words, &format!("/{field}")).is_empty() {
            errors.push(FieldError::required(join("spec.names", field), ""));
        }
    }
}

/// What names look like, wherever they stand.
pub(super) fn words(words: &Value, path: &str, errors: &mut Errors) {
    let word = |field: &str| text(words, &format!("/{field}"));
    for field in ["plural", "singular"].into_iter().filter(|field| !word(field).is_empty()) {
        errors.extend(label(word(field), join(path, field)));
    }
    for field in ["kind", "listKind"] {
        if !word(field).is_empty() {
            errors.extend(kind_complaint(join(path, field), word(field)));
        }
    }
    let list = |field: &str| {
        let words = items(words, &format!("/{field}")).iter().filter_map(Value::as_str).enumerate();
        let path = join(path, field);
        words.filter_map(move |(at, word)| label(word, format!("{path}[{at}]"))).collect::<Errors>()
    };
    errors.extend(list("shortNames"));
    if !word("kind").is_empty() && word("kind") == word("listKind") {
        let detail = "kind and listKind may not be the same";
        errors.push(FieldError::invalid(join(path, "listKind"), word("listKind"), detail));
    }
    errors.extend(list("categories"));
}

fn label(word: &str, path: String) -> Option<FieldError> {
    let complaints = names::dns_label_1035(word);
    (!complaints.is_empty()).then(|| FieldError::invalid(path, word, complaints.join(",")))
}
